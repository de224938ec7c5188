"""Waits for a statement on the caller's thread. psycopg's own wait has no deadline, and hangs if it tries to cancel."""

import math
import selectors
from collections.abc import Callable, Generator
from typing import Any, TypeVar, cast

import psycopg
from psycopg.abc import PQGen
from psycopg.rows import DictRow

from ._lease import now

T = TypeVar("T")


def ready_for(socket: int, events: int, timeout: float) -> int:
    """Return the events that a socket has within the timeout, or 0. select would fail beyond 1,024 open files."""
    with getattr(selectors, "PollSelector", selectors.DefaultSelector)() as selector:
        selector.register(socket, events)
        found = selector.select(None if timeout == math.inf else timeout)
    return found[0][1] if found else 0


class Answer:
    """A statement under way. It advances only within wait. Any thread may read done."""

    def __init__(self, steps: Generator[int, Any, Any], socket: int) -> None:
        self.steps, self.socket = steps, socket
        self.done, self.awaited = False, 0
        self.result: Any = None
        self.error: psycopg.Error | None = None
        self._advance(None)

    def wait(self, timeout: float = math.inf) -> bool:
        """Report whether the answer has come within the timeout."""
        deadline = now() + timeout
        while not self.done and (ready := ready_for(self.socket, self.awaited, deadline - now())):
            self._advance(ready)
            if now() >= deadline:
                break
        return self.done

    def _advance(self, ready: int | None) -> None:
        try:
            self.awaited = self.steps.send(ready)
        except StopIteration as end:
            self.result, self.done = end.value, True
        except psycopg.Error as error:
            self.error, self.done = error, True


class Abandoned(Exception):
    """The watch of a connection has given up on a statement."""


class Connection(psycopg.Connection[DictRow]):
    """A connection whose watch decides how long a statement may take. The watch reports whether to use the answer."""

    watch: Callable[[Answer], bool] | None = None

    def wait(self, gen: PQGen[T], *_: object, **__: object) -> T:
        answer = Answer(gen, self.pgconn.socket)
        if not (self.watch or Answer.wait)(answer):
            raise Abandoned
        if answer.error:
            raise answer.error
        return cast(T, answer.result)
