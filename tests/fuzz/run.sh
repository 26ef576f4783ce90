#!/bin/sh
# SPDX-License-Identifier: MIT
# Replays the corpus of each fuzzing target. Run it in the build directory; `srcdir` is the source tree.
# scripts/fuzz finds new inputs. Where libFuzzer is not available, this adds random mutations:
#	FUZZ_RUNS=100000 FUZZ_SEED=7 srcdir=.. ../tests/fuzz/run.sh
set -eu

for corpus in "${srcdir:-.}"/tests/fuzz/corpus/*; do
	target=${corpus##*/}
	printf '%s: ' "$target"
	"tests/fuzz/fuzz_$target" "${FUZZ_SEED:-1}" "${FUZZ_RUNS:-0}" "$corpus"
done
