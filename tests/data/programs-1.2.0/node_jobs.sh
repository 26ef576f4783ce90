#!/bin/bash
# SPDX-License-Identifier: MIT
# node.md: under redmutex run.
# shellcheck disable=SC1091,SC2016
. ./lib.sh

cat >inner.mjs <<'END'
import { lock } from "redmutex";

for (const nested of [undefined, true, false]) {
    await lock("build", { nested }, ({ fence }) => console.log(nested, String(fence) === process.env.REDMUTEX_FENCE))
        .catch((error) => console.log(nested, error.code));
}
END
status "--user" redmutex --user run build node inner.mjs
status "the service" redmutex run build node inner.mjs
