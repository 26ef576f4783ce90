#!/bin/sh
# SPDX-License-Identifier: MIT
# Checks that the simulation notices each deliberate mistake in daemon/core/mistakes.def.
sim=${SIM:-tests/sim/sim}
n=0 missed=0
for fault in $("$sim" --list-faults | cut -d' ' -f1); do
	n=$((n + 1))
	program=$sim
	case $fault in
	take_* | place_* | repeat_* | local_cooldown_*) program=${sim%/*}/machine worlds="--seeds 1-1000" ;;
	fleet_quorum_*) worlds="--seeds 0-63 --fleet --nodes 3" ;;
	fleet_*) worlds="--seeds 0-63 --fleet" ;;
	quorum_*) worlds="--seeds 1-2000 --nodes 3" ;;
	nest_*) worlds="--seeds 1-2000 --nested" ;;
	*) worlds="--seeds 1-10000" ;; # some show in one world of a thousand
	esac
	# shellcheck disable=SC2086
	if out=$("$program" $worlds --fault "$fault"); then
		echo "not noticed: $fault"
		missed=$((missed + 1))
	else
		echo "$fault: $(echo "$out" | grep -a '^FAIL' || echo "$out" | tail -n 3)"
	fi
done
echo "$n mistakes, $missed not noticed"
[ "$n" -gt 0 ] && [ "$missed" -eq 0 ]
