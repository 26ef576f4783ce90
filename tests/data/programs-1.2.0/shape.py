# SPDX-License-Identifier: MIT
"""Copies JSON, and replaces each value that varies between runs by the name of its type."""

import json
import sys

VARYING = {"pid", "uid", "fence", "fence_text", "lock", "us", "idle", "user", "host", "version"}


def shape(value, key=""):
    if isinstance(value, dict):
        return {name: shape(member, name) for name, member in value.items()}
    if isinstance(value, list):
        return [shape(item) for item in value]
    if key in VARYING or key.endswith(("_ms", "_per_s")):
        return "number" if type(value) in (int, float) else type(value).__name__
    if key == "owner" and value.startswith("pid:"):
        return "pid:N"
    return value


print(json.dumps(shape(json.load(sys.stdin)), sort_keys=True))
