#!/bin/sh
# SPDX-License-Identifier: MIT
#
# Usage: work NAME
#
# The work under the lock NAME. It lasts until the test creates NAME.finish, and leaves a record in NAME.runs.
cd /srv/shared || exit
umask 0
exec 9>"$1.busy"
flock --nonblock 9 || echo "overlap on $(hostname)" >>"$1.runs"
echo "began on $(hostname)" >>"$1.runs"
until [ -e "$1.finish" ]; do
	sleep 0.1 9>&-
done
echo finished >>"$1.runs"
