import json
import selectors
from collections.abc import Generator
from contextlib import closing, suppress
from typing import NamedTuple

from ._errors import Error, Temporary, Unavailable
from ._lease import TICK, Predicate, elapsed
from ._session import Session, retry
from ._stream import describe, quote

CHECK_EVERY = 2


class Leader(NamedTuple):
    """The writer of a stream."""

    term: int
    """It rises with each new leader, and when a claim moves to another node."""
    name: str
    node: str


class Observer:
    """One call of observe."""

    def __init__(self, session: Session, stream: str, stopping: Predicate) -> None:
        self.session, self.stream, self.stopping = session, stream, stopping
        self.fingerprint = 0  # of the stream to which the session listens
        self.payload = ""  # of the latest notification
        session.stopping = stopping

    def run(self) -> Generator[Leader | None, None, None]:
        reported = ""
        with closing(self.session), suppress(Unavailable):
            while True:
                retry(self.refresh, self.stopping)
                if self.payload == reported:
                    self.await_notification()
                else:
                    reported = self.payload
                    yield self.leader()

    def leader(self) -> Leader | None:
        writer = json.loads(self.payload)
        if not isinstance(writer, dict):
            raise Error(f"cannot observe {self.stream!r}, because a stream is named {'writer:' + self.stream!r}")
        return Leader(writer["term"], writer.get("writer", ""), writer.get("node", "")) if writer else None

    def refresh(self) -> None:
        """Take in the notifications. The query fails if the stream was dropped, or the node has no majority."""
        listening = self.session.conn is not None
        self.session.open()
        fingerprint, conn = describe(self.session, self.stream).fingerprint, self.session.conn
        assert conn
        if not listening:
            self.fingerprint = fingerprint
            conn.add_notify_handler(lambda notification: setattr(self, "payload", notification.payload))
            self.session.execute(f"LISTEN {quote('writer:' + self.stream)}")
        if fingerprint != self.fingerprint:
            self.session.close()
            raise Temporary("the name has passed to another stream")
        while notification := conn.pgconn.notifies():  # those that libpq has read together with the last answer
            self.payload = notification.extra.decode()

    def await_notification(self) -> None:
        assert self.session.conn
        check_due = elapsed(CHECK_EVERY)
        with selectors.DefaultSelector() as selector:
            selector.register(self.session.conn, selectors.EVENT_READ)
            while not (selector.select(4 * TICK) or check_due() or self.stopping()):
                pass
