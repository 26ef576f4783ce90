# SPDX-License-Identifier: MIT
"""Reads the service's metrics, as Prometheus does."""

import re
import socket


def page():
    with socket.socket(socket.AF_UNIX) as peer:
        peer.connect("metrics")
        peer.sendall(b"GET /metrics HTTP/1.0\r\n\r\n")
        return peer.makefile(encoding="utf-8").read()


def samples():
    """Return the name, labels and value of each sample."""
    lines = re.findall(r"(?m)^(redmutexd_\w+)(?:{(.*)})? (\S+)$", page())
    return [(name, dict(re.findall(r'(\w+)="(.*?)"', labels)), float(value)) for name, labels, value in lines]
