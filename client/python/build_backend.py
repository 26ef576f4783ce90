# SPDX-License-Identifier: MIT
"""A PEP 517 build backend that needs only the standard library, so that pip can build without a package index.

pip gets the pure Python package from it. scripts/package calls build_platform_wheel(), which adds the static program,
and source_backend.py adds one that is built for this system.

This file must load in Python 3.8, so that pip gets as far as reporting the version that the package requires.
"""

from __future__ import annotations

import ast
import base64
import hashlib
import io
import re
import stat
import tarfile
import zipfile
from pathlib import Path
from typing import Any, Dict, Mapping, Optional

Settings = Optional[Mapping[str, object]]
Files = Dict[str, bytes]

HERE = Path(__file__).resolve().parent


def read_project() -> dict[str, Any]:
    """Return the [project] table. Python has no TOML parser before 3.11, but our values are Python literals too."""
    table = (HERE / "pyproject.toml").read_text("utf-8").partition("\n[project]\n")[2].partition("\n[")[0]
    pairs = re.findall(r"^([\w.-]+) = (\[[^]]*\]|.*)", table, re.MULTILINE)
    return {key: ast.literal_eval(value) for key, value in pairs}


PROJECT = read_project()
VERSION = re.findall(r'__version__ = "(.*)"', (HERE / "redmutex/_version.py").read_text("utf-8"))[0]
OWN_LICENSE: str = PROJECT["license.text"]
STEM = f"{PROJECT['name']}-{VERSION}"
DIST_INFO = f"{STEM}.dist-info"
COMMAND = f"{STEM}.data/scripts/redmutex"  # installers move it to the environment's bin directory
PROGRAM = "redmutex/bin/redmutex"  # the same file, for the library: many tools deploy only the package's directory


def metadata(license_expression: str = OWN_LICENSE) -> bytes:
    # Scanners prefer a licence classifier to the field, and classifiers cannot say that several licences apply at once.
    classifiers = [
        one for one in PROJECT["classifiers"] if license_expression == OWN_LICENSE or not one.startswith("License ::")
    ]
    fields = [
        ("Metadata-Version", "2.2"),
        ("Name", PROJECT["name"]),
        ("Version", VERSION),
        ("Summary", PROJECT["description"]),
        ("License", license_expression),
        ("Keywords", ",".join(PROJECT["keywords"])),
        *(("Classifier", classifier) for classifier in classifiers),
        ("Requires-Python", PROJECT["requires-python"]),
        ("Description-Content-Type", "text/markdown"),
    ]
    header = "".join(f"{key}: {value}\n" for key, value in fields)
    return f"{header}\n".encode() + (HERE / str(PROJECT["readme"])).read_bytes()


def license_files() -> Files:
    """LICENSE is beside this file in a source distribution, and at the top of the source tree."""
    for path in (HERE / "LICENSE", HERE / "../../LICENSE"):
        if path.exists():
            return {"LICENSE": path.read_bytes()}
    return {}


def package_files() -> Files:
    paths = [*(HERE / "redmutex").rglob("*.py"), HERE / "redmutex/py.typed"]
    return {path.relative_to(HERE).as_posix(): path.read_bytes() for path in sorted(paths)}


def documentation_files() -> Files:
    """The pages and manuals. Only the whole source tree has them."""
    top = HERE.parent.parent
    paths = [*top.glob("doc/*.md"), *top.glob("doc/man/*.md")]
    return {f"redmutex/{path.relative_to(top).as_posix()}": path.read_bytes() for path in sorted(paths)}


def program_files(program: bytes) -> Files:
    """The program, its documentation, and the hook with which PyInstaller collects it."""
    return {
        COMMAND: program,
        PROGRAM: program,
        **documentation_files(),
        **{f"redmutex/_pyinstaller/{path.name}": path.read_bytes() for path in sorted(HERE.glob("_pyinstaller/*.py"))},
        f"{DIST_INFO}/entry_points.txt": b"[pyinstaller40]\nhook-dirs = redmutex._pyinstaller:hook_dirs\n",
    }


def editable_files() -> Files:
    return {"redmutex.pth": f"{HERE}\n".encode()}


def record(files: Files) -> bytes:
    rows = []
    for name, content in files.items():
        digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).rstrip(b"=").decode()
        rows.append(f"{name},sha256={digest},{len(content)}\n")
    return "".join([*rows, f"{DIST_INFO}/RECORD,,\n"]).encode()


def write_wheel(
    directory: str, files: Files, platforms: tuple[str, ...] = ("any",), license_expression: str = OWN_LICENSE
) -> str:
    """Write a wheel of the files and the metadata, and return its file name."""
    purelib = "true" if platforms == ("any",) else "false"
    tags = "".join(f"Tag: py3-none-{platform}\n" for platform in platforms)
    files = {
        **files,
        **{f"{DIST_INFO}/{name}": content for name, content in license_files().items()},
        f"{DIST_INFO}/METADATA": metadata(license_expression),
        f"{DIST_INFO}/WHEEL": f"Wheel-Version: 1.0\nGenerator: redmutex\nRoot-Is-Purelib: {purelib}\n{tags}".encode(),
    }
    files[f"{DIST_INFO}/RECORD"] = record(files)

    wheel = f"{STEM}-py3-none-{'.'.join(platforms)}.whl"
    with zipfile.ZipFile(Path(directory, wheel), "w") as archive:
        for name, content in files.items():
            # The date and the mode are fixed, so that the same files give the same wheel.
            entry = zipfile.ZipInfo(name)
            entry.compress_type = zipfile.ZIP_DEFLATED
            entry.external_attr = (stat.S_IFREG | (0o755 if name in (COMMAND, PROGRAM) else 0o644)) << 16
            archive.writestr(entry, content)
    return wheel


def write_sdist(directory: str, files: Files) -> str:
    """Write a source distribution of the files and the metadata, and return its file name."""
    with tarfile.open(Path(directory, f"{STEM}.tar.gz"), "w:gz") as archive:
        for name, content in {"PKG-INFO": metadata(), **files}.items():
            entry = tarfile.TarInfo(f"{STEM}/{name}")
            entry.size = len(content)
            entry.mode = 0o755 if content.startswith(b"#!") else 0o644
            archive.addfile(entry, io.BytesIO(content))
    return f"{STEM}.tar.gz"


def build_platform_wheel(
    wheel_directory: str, machine: str, program: str, licenses: str, license_expression: str
) -> str:
    """Build a wheel that includes the static program for a machine, and the licences of the libraries in it."""
    files = {
        **package_files(),
        **program_files(Path(program).read_bytes()),
        f"{DIST_INFO}/LICENSES-bundled.txt": Path(licenses).read_bytes(),
    }
    # The program needs no C library, so one wheel serves glibc and musl systems.
    platforms = (f"manylinux2014_{machine}", f"manylinux_2_17_{machine}", f"musllinux_1_1_{machine}")
    return write_wheel(wheel_directory, files, platforms, license_expression)


# ---------------------------------------------------------------------- the hooks for pip and build


def prepare_metadata_for_build_wheel(metadata_directory: str, config_settings: Settings = None) -> str:
    directory = Path(metadata_directory, DIST_INFO)
    directory.mkdir()
    (directory / "METADATA").write_bytes(metadata())
    return DIST_INFO


def build_wheel(
    wheel_directory: str, config_settings: Settings = None, metadata_directory: Optional[str] = None
) -> str:
    return write_wheel(wheel_directory, package_files())


def build_editable(
    wheel_directory: str, config_settings: Settings = None, metadata_directory: Optional[str] = None
) -> str:
    return write_wheel(wheel_directory, editable_files())


def build_sdist(sdist_directory: str, config_settings: Settings = None) -> str:
    sources = {name: (HERE / name).read_bytes() for name in ("pyproject.toml", "build_backend.py", PROJECT["readme"])}
    return write_sdist(sdist_directory, {**license_files(), **package_files(), **sources})
