#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutex(1) and jobs.md: several slots at once.
# shellcheck disable=SC1091,SC2016
. ./lib.sh

redmutex --user slots gpu 4 >/dev/null
hold first --user run gpu
machine upgrade
redmutex --user run --slot-env CUDA_VISIBLE_DEVICES gpu -- printenv CUDA_VISIBLE_DEVICES
redmutex --user run --take 2 --slot-env CUDA_VISIBLE_DEVICES gpu -- printenv CUDA_VISIBLE_DEVICES REDMUTEX_SLOT
redmutex --user run --slot-env CUDA_VISIBLE_DEVICES build -- printenv CUDA_VISIBLE_DEVICES
status "all of them" redmutex --user run -n --take all gpu true
json redmutex --user acquire --json --detach --take 3 gpu
quiet "break one slot" redmutex --user break --slot 1 gpu
outcome first
status "an invalid number" redmutex --user run --take 0 gpu true
