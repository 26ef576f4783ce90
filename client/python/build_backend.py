# SPDX-License-Identifier: MIT
"""Makes a wheel of the folder redmutex, with the standard library alone.

pip would have to download any other build tool, and some machines can't reach a package index.
"""

import base64
import hashlib
import io
import os
import re
import tarfile
import zipfile
from typing import Dict, Mapping, Optional

Settings = Optional[Mapping[str, object]]
HERE = os.path.dirname(os.path.abspath(__file__))


def read(path: str) -> bytes:
    with open(os.path.join(HERE, path), "rb") as file:
        return file.read()


VERSION = re.findall(r'__version__ = "(.*)"', read("redmutex/_version.py").decode())[0]
METADATA = f"""\
Metadata-Version: 2.1
Name: redmutex
Version: {VERSION}
Summary: Named locks from redmutexd, the local lock broker
License: MIT
Requires-Python: >=3.9
Classifier: Typing :: Typed
""".encode()


def licence() -> Dict[str, bytes]:
    """The licence is at the top of the source tree, and beside this file in a source distribution."""
    for path in ("LICENSE", "../../LICENSE"):
        if os.path.exists(os.path.join(HERE, path)):
            return {"LICENSE": read(path)}
    return {}


def package() -> Dict[str, bytes]:
    names = [name for name in sorted(os.listdir(os.path.join(HERE, "redmutex"))) if "." in name]
    return {f"redmutex/{name}": read(f"redmutex/{name}") for name in names}


def write_wheel(folder: str, files: Dict[str, bytes]) -> str:
    info = f"redmutex-{VERSION}.dist-info"
    files = dict(files)
    files[f"{info}/METADATA"] = METADATA
    files[f"{info}/WHEEL"] = b"Wheel-Version: 1.0\nGenerator: redmutex\nRoot-Is-Purelib: true\nTag: py3-none-any\n"
    files.update((f"{info}/{name}", content) for name, content in licence().items())
    record = ""
    for name, content in files.items():
        digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).rstrip(b"=").decode()
        record += f"{name},sha256={digest},{len(content)}\n"
    files[f"{info}/RECORD"] = f"{record}{info}/RECORD,,\n".encode()

    wheel = f"redmutex-{VERSION}-py3-none-any.whl"
    with zipfile.ZipFile(os.path.join(folder, wheel), "w", zipfile.ZIP_DEFLATED) as archive:
        for name, content in files.items():
            # A fixed date and mode, so that the same source makes the same wheel.
            entry = zipfile.ZipInfo(name)
            entry.compress_type = zipfile.ZIP_DEFLATED
            entry.external_attr = 0o100644 << 16
            archive.writestr(entry, content)
    return wheel


# ---------------------------------------------------------------------- the hooks for pip and build


def build_wheel(wheel_directory: str, config_settings: Settings = None,
                metadata_directory: Optional[str] = None) -> str:  # fmt: skip
    return write_wheel(wheel_directory, package())


def build_editable(wheel_directory: str, config_settings: Settings = None,
                   metadata_directory: Optional[str] = None) -> str:  # fmt: skip
    return write_wheel(wheel_directory, {"redmutex.pth": f"{HERE}\n".encode()})


def build_sdist(sdist_directory: str, config_settings: Settings = None) -> str:
    name = f"redmutex-{VERSION}"
    files = {"PKG-INFO": METADATA, **licence(), **package()}
    files.update((path, read(path)) for path in ("pyproject.toml", "build_backend.py"))
    with tarfile.open(os.path.join(sdist_directory, f"{name}.tar.gz"), "w:gz") as archive:
        for path, content in files.items():
            entry = tarfile.TarInfo(f"{name}/{path}")
            entry.size = len(content)
            archive.addfile(entry, io.BytesIO(content))
    return f"{name}.tar.gz"
