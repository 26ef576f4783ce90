# SPDX-License-Identifier: MIT
"""Measures the package's coverage in every process that imports it, whatever its user and environment.

coverage.sh copies this file and the package's __init__.py to a directory that also receives the results.
In a copy of the package, it replaces __init__.py by a call of import_measured().
A process that is killed or calls exec() reports nothing, and code that runs during finalization is not counted.
"""

import atexit
import os
import pathlib
import site
import sys
from collections.abc import Callable
from typing import Any

DIRECTORY = pathlib.Path(__file__).parent


class LastExitHandler:
    """Calls a function after the package's goodbye, which runs when CPython drops the exit handlers."""

    def __init__(self, function: Callable[[], None]) -> None:
        self.function = function

    def __call__(self) -> None:
        pass

    def __del__(self) -> None:
        self.function()


def import_measured(package: dict[str, Any]) -> None:
    sys.path += site.getsitepackages()  # some tests run `python -S`
    import coverage

    meter = coverage.Coverage(
        data_file=str(DIRECTORY / "data"),
        data_suffix=True,
        config_file=False,
        branch=True,
        include=[f"{package['__path__'][0]}/*"],
        concurrency=["thread", "greenlet"] if "greenlet" in sys.modules else ["thread"],
    )
    meter.set_option("run:disable_warnings", ["already-imported", "no-data-collected", "trace-changed"])
    real_exit = os._exit

    def save() -> None:
        meter.stop()
        if os.access(DIRECTORY, os.W_OK):  # not in a read-only sandbox
            meter.save()

    def save_and_exit(status: int) -> None:
        try:
            save()
        finally:
            real_exit(status)

    meter.start()
    atexit.unregister(meter._atexit)  # it would stop measuring before the goodbye
    exec(compile((DIRECTORY / "__init__.py").read_bytes(), package["__file__"], "exec"), package)
    atexit.register(LastExitHandler(save))
    os._exit = save_and_exit
