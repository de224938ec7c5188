"""A throw-away node for the tests of programs that use WALLE."""

import atexit
import os
import re
import shutil
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Self

from ._errors import Error
from ._lease import elapsed

__all__ = ["Node"]

FLAGS = ["--sql=127.0.0.1:0", "--peer=127.0.0.1:0", "--min-free=16MiB", "--query-memory=256MiB"]
FLAGS += ["--clock-hold=0", "--for-tests"]

# The guard's input ends when this process does, so a test run that is killed leaves no node behind.
GUARD = 'read _; kill -9 "$0"; sleep 1; rm -rf "$1"'


class Node:
    """An empty cluster of one node, on loopback. It is killed and deleted by close, or when the process exits.

    The program is by default $WALLE_PROGRAM, or else walle in PATH.
    """

    url: str
    """For Client, AsyncClient or any driver."""

    def __init__(self, program: str | None = None, *, timeout: float = 120) -> None:
        program = program or os.getenv("WALLE_PROGRAM") or "walle"
        if not shutil.which(program):
            raise Error(f"cannot find the program {program!r}: put walle into PATH, or set WALLE_PROGRAM")
        self._directory, self._owner = Path(tempfile.mkdtemp(prefix="walle-")), os.getpid()
        with (self._directory / "log").open("wb") as log:
            self._process = subprocess.Popen(
                [program, "start", f"--data={self._directory / 'data'}", *FLAGS],
                env={name: value for name, value in os.environ.items() if not name.startswith("WALLE_")},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )
        guard = ["/bin/sh", "-c", GUARD, str(self._process.pid), str(self._directory)]
        self._guard = subprocess.Popen(guard, stdin=subprocess.PIPE, start_new_session=True)
        atexit.register(self.close)
        try:
            self.url = f"postgres://walle@{self._await_address(timeout)}/walle?sslmode=disable"
        except BaseException:
            self.close()
            raise

    def _await_address(self, timeout: float) -> str:
        """A new node serves a moment before it raises the cluster's version, which most statements need."""
        too_late = elapsed(timeout)
        while True:
            failed = self._process.poll() is not None or too_late()
            log = (self._directory / "log").read_text(errors="replace")
            if failed:
                raise Error(f"the node has not started:\n{log}")
            if (serves := re.search(r'"node serves".* sql=(\S+) ', log)) and "cluster_version=" in log:
                return serves[1]
            time.sleep(0.01)

    def close(self) -> None:
        if os.getpid() == self._owner:  # a fork leaves the node to its parent
            atexit.unregister(self.close)
            for process in self._guard, self._process:
                with process:
                    process.kill()
            shutil.rmtree(self._directory, ignore_errors=True)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
