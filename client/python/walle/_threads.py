"""Daemon threads. ThreadPoolExecutor refuses work once the main thread has ended, and a hung call blocks the exit."""

import math
import threading
from collections import deque
from collections.abc import Callable
from concurrent.futures import Future, InvalidStateError
from contextlib import suppress
from typing import Any, TypeVar

T = TypeVar("T")


def settle(future: Future[T], outcome: T | BaseException) -> None:
    """Give a future its result or error, unless it has one or was cancelled."""
    with suppress(InvalidStateError):
        if isinstance(outcome, BaseException):
            future.set_exception(outcome)
        else:
            future.set_result(outcome)


def outcome_of(function: Callable[[], T]) -> T | BaseException:
    try:
        return function()
    except BaseException as error:  # noqa: BLE001 (a future raises it)
        return error


def spawn(function: Callable[[], T]) -> Future[T]:
    """Run a function on a new thread."""
    future: Future[T] = Future()
    threading.Thread(target=lambda: settle(future, outcome_of(function)), name="walle", daemon=True).start()
    return future


class Threads:
    """Starts functions in the order of their arrival. It adds a thread only if all are busy, up to the limit.

    A thread ends when it has been idle for linger seconds or, with None, at close.
    """

    def __init__(self, limit: float = math.inf, linger: float | None = 2) -> None:
        self.limit, self.linger = limit, linger
        self.changed = threading.Condition()  # guards the fields below
        self.waiting: deque[tuple[Callable[[], Any], Future[Any]]] = deque()
        self.threads = self.unfinished = 0
        self.closed = False

    def submit(self, function: Callable[[], T]) -> Future[T]:
        future: Future[T] = Future()
        with self.changed:
            if self.threads <= self.unfinished and self.threads < self.limit:
                threading.Thread(target=self.serve, name="walle", daemon=True).start()
                self.threads += 1
            self.unfinished += 1
            self.waiting.append((function, future))
            self.changed.notify()
        return future

    def close(self) -> None:
        with self.changed:
            self.closed = True
            self.changed.notify_all()

    def serve(self) -> None:
        while self.run_next():
            pass

    def run_next(self) -> bool:
        with self.changed:
            self.changed.wait_for(lambda: self.waiting or self.closed, self.linger)
            if not self.waiting:
                self.threads -= 1
                return False
            function, future = self.waiting.popleft()
        outcome = outcome_of(function) if future.set_running_or_notify_cancel() else None
        with self.changed:  # before the result is known, so that the caller's next function finds this thread idle
            self.unfinished -= 1
        settle(future, outcome)
        return True
