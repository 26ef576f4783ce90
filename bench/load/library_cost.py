# SPDX-License-Identifier: MIT
"""Like library_cost.c, with the Python package. Each {} in the name is replaced with a new number."""

import os
import sys

import redmutex


def run_round(client: redmutex.Client, name: str, numbers: range) -> None:
    for number in numbers:
        with client.lock(name.format(number)):
            pass
    os.getloadavg()


def main() -> None:
    socket, name, pairs = sys.argv[1:]
    n_pairs = int(pairs)
    with redmutex.Client(socket) as client:
        run_round(client, name, range(n_pairs))
        run_round(client, name, range(n_pairs, 2 * n_pairs))


main()
