# SPDX-License-Identifier: MIT
"""Starts the program that serves a client's memory:// broker: see README.md in this directory."""

from __future__ import annotations

import world


class MemoryBroker(world.Process):
    def __init__(self, argv: list[str], slots: dict[str, int]) -> None:
        super().__init__()
        url = "memory://?" + "&".join(f"slots.{name}={count}" for name, count in slots.items())
        self.process = process = world.spawn([*argv, self.path, url], self.log)
        world.until("the broker", lambda: world.accepts(self.path) or process.poll() is not None)
        assert process.poll() is None, f"the broker has ended: {self.log_text()}"

    def end(self) -> None:
        """Let the program exit by itself, so that it can report its coverage."""
        if self.process is not None:
            self.process.terminate()
            self.wait()
        super().end()
