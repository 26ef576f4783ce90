# SPDX-License-Identifier: MIT
# The Node.js client. Nothing is built or installed here: `scripts/package npm` packs it.
EXTRA_DIST += \
	client/node/README.md \
	client/node/bin/redmutex \
	client/node/eslint.config.mjs \
	client/node/index.d.ts \
	client/node/index.js \
	client/node/lib \
	client/node/package-lock.json \
	client/node/package.json \
	client/node/test \
	client/node/testing.d.ts \
	client/node/testing.js \
	client/node/tsconfig.json
