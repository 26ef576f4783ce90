# SPDX-License-Identifier: MIT
"""An exception from a signal handler must reach the `try` or `with` statement around a loop.

Python 3.13 and 3.14 run signal handlers at a loop's backward jump, but leave that jump out of the exception table if it
depends on a condition. KeyboardInterrupt then skips `finally`, and a mutex stays locked. This affects `while` with a
condition, a loop that ends with `if`, and a comprehension with `if`. Move such a loop into a function of its own.
"""

import dis
import pathlib
import sys
import types
import unittest

PACKAGE = pathlib.Path(__file__).resolve().parents[2] / "client" / "python" / "redmutex"


def code_objects(code):
    yield code
    for constant in code.co_consts:
        if isinstance(constant, types.CodeType):
            yield from code_objects(constant)


def is_protected(code, offset):
    """Whether an exception at this instruction reaches `try` or `with`. Other handlers are the compiler's own."""
    for entry in dis.Bytecode(code).exception_entries:
        if entry.start <= offset < entry.end:
            return dis.opname[code.co_code[entry.target]] == "PUSH_EXC_INFO" or is_protected(code, entry.target)
    return False


def jumps_of_protected_loops():
    for path in sorted(PACKAGE.rglob("*.py")):
        for code in code_objects(compile(path.read_bytes(), path.name, "exec")):
            for instruction in dis.get_instructions(code):
                line = instruction.positions.lineno  # None for the jump that Python 3.12 has in `await`
                if instruction.opname == "JUMP_BACKWARD" and line and is_protected(code, instruction.argval):
                    yield f"{path.name}:{line}", code, instruction.offset


class Loops(unittest.TestCase):
    @unittest.skipIf(sys.version_info < (3, 11), "reading the exception table requires Python 3.11")
    def test_interrupt_in_a_loop_reaches_the_statement_around_it(self):
        jumps = list(jumps_of_protected_loops())
        self.assertTrue(jumps)
        self.assertFalse([place for place, code, offset in jumps if not is_protected(code, offset)])
