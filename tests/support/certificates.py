# SPDX-License-Identifier: MIT
"""Certificates from openssl(1), and Redis servers that speak TLS with them."""

import shutil
import subprocess
import unittest
from pathlib import Path

import world

KEYS = {"ec": ["ec", "-pkeyopt", "ec_paramgen_curve:P-256"], "rsa": ["rsa:2048"]}


def make_certificate(directory: Path, name: str, *options: str, kind: str = "ec") -> Path:
    """Writes a certificate and its key to one file. Without -CA among the options, it is self-signed."""
    if not shutil.which("openssl"):
        raise unittest.SkipTest("openssl is not installed")
    path = directory / f"{name}.pem"
    key = directory / f"{name}.key"
    request = ["openssl", "req", "-x509", "-days", "2", "-nodes", "-newkey", *KEYS[kind], "-subj", f"/CN={name}"]
    subprocess.run([*request, "-keyout", key, "-out", path, *options], check=True, capture_output=True)
    path.write_text(path.read_text() + key.read_text())
    return path


def make_signed(ca: Path, name: str, kind: str = "ec") -> Path:
    """Makes a certificate for 127.0.0.1, next to its authority's."""
    return make_certificate(ca.parent, name, "-CA", str(ca), "-addext", "subjectAltName=IP:127.0.0.1", kind=kind)


class TlsRedis(world.Redis):
    """A server with TLS on a free port of 127.0.0.1. It asks for no client certificate unless the arguments do."""

    def __init__(self, certificate: Path, *arguments: str) -> None:
        port = world.free_port()
        files = ["--tls-cert-file", str(certificate), "--tls-key-file", str(certificate)]
        super().__init__("--bind", "127.0.0.1", "--tls-port", str(port), *files, "--tls-auth-clients", "no", *arguments)
        self.address = f"127.0.0.1:{port}"
