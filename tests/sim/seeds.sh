#!/bin/sh
# SPDX-License-Identifier: MIT
# Runs the simulation for some million steps, without a broken promise. For more: SIM_SEEDS=1-100000.
# Without TEST_ALL=1, it runs a tenth of the seeds.
sim=${SIM:-tests/sim/sim}
divisor=10
[ "${TEST_ALL:-}" != 1 ] || divisor=1
"$sim" --seeds "${SIM_SEEDS:-1-$((2000 / divisor))}" || exit
"$sim" --seeds 0-63 --fleet || exit
"$sim" --seeds 0-63 --fleet --nodes 3 || exit
"$sim" --seeds "${SIM_NODES_SEEDS:-1-$((300 / divisor))}" --nodes 3 || exit
"$sim" --seeds "${SIM_NESTED_SEEDS:-1-$((400 / divisor))}" --nested || exit
"$sim" --seeds "${SIM_NODES_SEEDS:-1-$((50 / divisor))}" --nested --nodes 3 || exit
"$sim" --seeds "${SIM_SLOW_SEEDS:-1-$((300 / divisor))}" --slow || exit
"$sim" --seeds "${SIM_NODES_SEEDS:-1-$((50 / divisor))}" --slow --nodes 3 || exit
"$sim" --seeds "${SIM_SLOW_SEEDS:-1-$((100 / divisor))}" --once --slow || exit
"$sim" --seeds "${SIM_NODES_SEEDS:-1-$((50 / divisor))}" --once --slow --nodes 3 || exit
"$sim" --seeds "${SIM_REPLICAS_SEEDS:-1-$((300 / divisor))}" --replicas || exit
"$sim" --seeds "${SIM_NODES_SEEDS:-1-$((50 / divisor))}" --replicas --nodes 3 || exit
"$sim" --seeds "${SIM_SLOW_SEEDS:-1-$((50 / divisor))}" --replicas --once --slow || exit
"$sim" --seeds "${SIM_STOPS_SEEDS:-1-$((300 / divisor))}" --stops || exit
"$sim" --seeds "${SIM_NODES_SEEDS:-1-$((50 / divisor))}" --stops --nodes 3 || exit
"$sim" --seeds "${SIM_LOSSES_SEEDS:-1-$((300 / divisor))}" --losses || exit
"$sim" --seeds "${SIM_DRAINS_SEEDS:-1-$((300 / divisor))}" --drains || exit
"$sim" --seeds "${SIM_NODES_SEEDS:-1-$((50 / divisor))}" --drains --nodes 3 || exit
"$sim" --seeds "${SIM_NESTED_SEEDS:-1-$((100 / divisor))}" --drains --nested || exit
"$sim" --seeds "${SIM_SLOW_SEEDS:-1-$((50 / divisor))}" --drains --once --slow || exit
"$sim" --seeds "${SIM_MIXED_SEEDS:-1-$((300 / divisor))}" --mixed || exit
exec "$sim" --seeds "${SIM_NODES_SEEDS:-1-$((150 / divisor))}" --nodes 5
