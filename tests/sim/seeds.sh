#!/bin/sh
# SPDX-License-Identifier: MIT
# Runs the simulation for some million steps, without a broken promise. For more: SIM_SEEDS=1-100000.
sim=${SIM:-tests/sim/sim}
"$sim" --seeds "${SIM_SEEDS:-1-2000}" || exit
"$sim" --seeds 0-63 --fleet || exit
"$sim" --seeds 0-63 --fleet --nodes 3 || exit
"$sim" --seeds "${SIM_NODES_SEEDS:-1-300}" --nodes 3 || exit
"$sim" --seeds "${SIM_NESTED_SEEDS:-1-400}" --nested || exit
"$sim" --seeds "${SIM_NODES_SEEDS:-1-50}" --nested --nodes 3 || exit
"$sim" --seeds "${SIM_SLOW_SEEDS:-1-300}" --slow || exit
"$sim" --seeds "${SIM_NODES_SEEDS:-1-50}" --slow --nodes 3 || exit
"$sim" --seeds "${SIM_SLOW_SEEDS:-1-100}" --once --slow || exit
"$sim" --seeds "${SIM_NODES_SEEDS:-1-50}" --once --slow --nodes 3 || exit
exec "$sim" --seeds "${SIM_NODES_SEEDS:-1-150}" --nodes 5
