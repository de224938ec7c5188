import queue
from collections.abc import Iterator
from contextlib import contextmanager

from ._errors import Unavailable
from ._session import Nodes, Session


class Pool:
    """Sessions that threads borrow. It lends the one that was used last, so only as many connect as are needed."""

    def __init__(self, nodes: Nodes, size: int) -> None:
        self.idle: queue.LifoQueue[Session] = queue.LifoQueue()
        self.closed = False
        for _ in range(size):
            self.idle.put(Session(nodes))

    @contextmanager
    def borrow(self, timeout: float | None = None) -> Iterator[Session]:
        try:
            session = self.idle.get(timeout=timeout)
        except queue.Empty:
            raise Unavailable("all connections of the client are busy") from None
        try:
            session.close_if_stale()
            yield session
        finally:
            session.stopping = lambda: False  # a cycle through the borrower would keep a dropped client connected
            self.idle.put(session)
            if self.closed:
                self.close()

    def close(self) -> None:
        """Close the idle sessions now, and the others when they return."""
        self.closed = True
        with self.idle.mutex:
            for session in self.idle.queue:
                session.close()
