import threading
import time
from collections.abc import Callable
from typing import Protocol

Predicate = Callable[[], bool]

TICK = 0.05  # how often a wait checks for a stop or a deadline


class Stop(Protocol):
    """An Event of threading, multiprocessing or asyncio."""

    def is_set(self) -> bool: ...


def now() -> float:
    """Read a monotonic clock that, on Linux, also runs while the machine is suspended."""
    clock = getattr(time, "CLOCK_BOOTTIME", None)
    return time.monotonic() if clock is None else time.clock_gettime(clock)


def elapsed(seconds: float) -> Predicate:
    deadline = now() + seconds
    return lambda: now() >= deadline


class Lease:
    """The time for which no other program has a claim or a job. A lease that has ended stays so."""

    def __init__(self, asked: float, period: float, stopping: Predicate) -> None:
        self._asked = asked  # before the statement that has granted the period was sent
        self._period = period
        self._stopping = stopping
        self._told_to_stop = False  # the holder has seen that it is not active, and may have stopped early
        self._clock = threading.RLock()  # no thread sees the lease expire while another extends it

    @property
    def remaining(self) -> float:
        """How long the lease lasts if no further renewal succeeds. It makes no request."""
        with self._clock:
            return max(0, self._asked + self._period - now())

    @property
    def active(self) -> bool:
        """Whether to go on working: the lease lasts, and the program is not shutting down."""
        self._told_to_stop = not self.remaining or self._stopping()
        return not self._told_to_stop

    def sleep(self, seconds: float) -> bool:
        """Sleep, but only while active. Return active."""
        deadline = now() + seconds
        while self.active and (left := deadline - now()) > 0:
            time.sleep(min(left, TICK, self.remaining))
        return self.active

    def _extend(self, asked: float, period: float) -> None:
        with self._clock:
            if self.remaining:
                self._asked, self._period = asked, period

    def _interrupt(self) -> None:
        """Record that the holder was made to stop. The lease lasts, but is no longer active."""
        self._stopping, self._told_to_stop = lambda: True, True

    def _end(self) -> None:
        self._extend(0, 0)

    def _renewal_due(self) -> bool:
        return 0 < self.remaining < self._period * 5 / 6
