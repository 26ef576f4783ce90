# SPDX-License-Identifier: MIT
# The Node.js client. Nothing is built or installed here: `scripts/package npm` packs it.
EXTRA_DIST += \
	client/node/README.md \
	client/node/bin/redmutex \
	client/node/eslint.config.mjs \
	client/node/index.d.ts \
	client/node/index.js \
	client/node/lib/backlog.js \
	client/node/lib/builtins.js \
	client/node/lib/call.js \
	client/node/lib/client.js \
	client/node/lib/clock.js \
	client/node/lib/connection.js \
	client/node/lib/deadlock.js \
	client/node/lib/info.js \
	client/node/lib/job.js \
	client/node/lib/launch.js \
	client/node/lib/lock.js \
	client/node/lib/program.js \
	client/node/lib/protocol.js \
	client/node/lib/session.js \
	client/node/lib/time.js \
	client/node/lib/url.js \
	client/node/lib/user.js \
	client/node/package-lock.json \
	client/node/package.json \
	client/node/test/adapter.mjs \
	client/node/test/harness.mjs \
	client/node/test/leases.test.mjs \
	client/node/test/locks.test.mjs \
	client/node/test/runtimes.test.mjs \
	client/node/test/types.mts \
	client/node/test/user.test.mjs \
	client/node/tsconfig.json
