import inspect
import os
import queue
import re
import signal
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import cache
from threading import Event, local
from typing import Any, Self

from ._errors import Error, Unavailable
from ._follow import Entry, Follower, Position
from ._lead import Candidate, Claim, reign
from ._lease import Predicate, now
from ._publish import Publication, Receipt
from ._session import PATIENCE, Nodes, Session, retry, spawn
from ._stream import Row, Stream, check_rows
from ._work import Job, Worker

POOL_SIZE = 16
REPEATABLE = re.compile(
    r"\s*(SELECT|WITH(?![^;]*\bINSERT\b)|CREATE\s+(STREAM|CONSUMER)\s+IF\s+NOT\s+EXISTS)\b[^;]*(;\s*)?", re.IGNORECASE
)
QUOTES_AND_COMMENTS = re.compile(r"""\b[Ee]'(?:\\.|''|[^'\\])*'|'[^']*'|"[^"]*"|--[^\n]*|/\*.*?\*/""", re.DOTALL)


class Client:
    """Talks to one cluster, from any number of threads. It connects when it needs to.

    The URL is in either of libpq's forms, and should list all nodes: postgres://app@db1:7432,db2:7432,db3:7432/walle.
    PGHOST and libpq's other variables supply what it leaves out. Without both, the cluster is that of walle demo.
    """

    def __init__(self, url: str = "") -> None:
        self._nodes = Nodes(url)
        self._streams: dict[str, Stream] = {}
        self._pools: dict[int, queue.LifoQueue[Session]] = {}  # by process: a fork must not use its parent's sockets
        self._closed = False

    def lead(
        self,
        stream: str,
        leader: Callable[[Claim], object],
        *,
        name: str = "",
        lease: float | None = None,
        stop: Event | None = None,
    ) -> None:
        """Call leader whenever this program is elected. It must return once its claim is not active.

        After a lost claim, lead waits for the next. Otherwise it releases the stream, and ends as leader has. Others
        see the name, and wait for the lease (by default the stream's) if this program crashes.
        """
        refuse_async(leader)
        while reign(Candidate(Session(self._nodes), stream, name, lease), leader, self._stopping(stop)):
            pass

    def publish(self, stream: str, *rows: Row, idempotent: bool = False, timeout: float = 30) -> Receipt:
        """Append rows atomically to a shared stream, and never twice.

        If a node fails before it answers, rows with a unique key or a version are repeated until the outcome is known;
        others raise UnknownOutcome. With idempotent, it is no Conflict if the stream has the same rows already.
        """
        check_rows(rows)
        with self._borrow(timeout, PATIENCE) as session:
            return Publication(session, self._streams, stream, idempotent).run(rows)

    def follow(
        self, stream: str, after: Position | None = None, *, wait: bool = True, stop: Event | None = None
    ) -> Iterator[Entry]:
        """Yield the entries after a position, or from the oldest, once each and in order, or raise Trimmed or Diverged.

        Without wait, it ends after the entries that were acknowledged when it began.
        """
        after = None if after is None else Position(*after)  # from JSON or a table, it is a list or a tuple
        if after and after.entry_id < 0:
            raise ValueError(f"a position cannot have the negative entry {after.entry_id}")

        def stopping() -> bool:
            if self._closed and not wait:  # a part of the stream must not pass for the whole
                raise Error("the client is closed")
            return (wait and self._closed) or (stop is not None and stop.is_set())

        return Follower(Session(self._nodes), stream, after).run(wait, stopping)

    def work(
        self,
        consumer: str,
        handler: Callable[[Job], object],
        *,
        handlers: int = 1,
        grace: float = 10,
        name: str = "",
        stop: Event | None = None,
    ) -> None:
        """Call handler for the jobs of a consumer with readers = 'any', on up to so many threads. A job may come twice.

        Returning acknowledges the job. Raising fails the attempt, except for Postpone and Park. After stop, work waits
        for the handlers, whose jobs stay active for the grace. walle.deliveries shows the name.
        """
        refuse_async(handler)
        if not 1 <= handlers <= 10_000 or not grace >= 0:
            raise ValueError("handlers must be from 1 to 10000, and grace cannot be negative")
        Worker(self._nodes, consumer, handler, name).run(handlers, grace, self._stopping(stop))

    def query(self, sql: str, *params: object, timeout: float = 30, stop: Event | None = None) -> list[dict[str, Any]]:
        """Run a SELECT or a CREATE … IF NOT EXISTS on any node. Write %s for a parameter, and %% for %.

        After stop, it raises Unavailable.
        """
        if not REPEATABLE.fullmatch(QUOTES_AND_COMMENTS.sub(" ", sql)):
            raise ValueError("query may repeat its statement, so it takes one SELECT or CREATE … IF NOT EXISTS")
        with self._borrow(timeout, timeout, self._stopping(stop)) as session:

            def attempt() -> list[dict[str, Any]]:
                session.open()
                return session.query(sql, *params)

            return retry(attempt, lambda: now() >= session.deadline or session.stopping())

    def close(self) -> None:
        """Close the idle connections, and stop all calls of lead, follow, work and query."""
        self._closed = True
        with suppress(queue.Empty):
            while True:
                self._pool().get_nowait().close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _stopping(self, stop: Event | None) -> Predicate:
        return lambda: self._closed or (stop is not None and stop.is_set())

    def _pool(self) -> queue.LifoQueue[Session]:
        if os.getpid() not in self._pools:
            pool: queue.LifoQueue[Session] = queue.LifoQueue()
            for _ in range(POOL_SIZE):
                pool.put(Session(self._nodes))
            self._pools.setdefault(os.getpid(), pool)
        return self._pools[os.getpid()]

    @contextmanager
    def _borrow(self, timeout: float, patience: float, stopping: Predicate = lambda: False) -> Iterator[Session]:
        if self._closed:
            raise Error("the client is closed")
        deadline = now() + timeout
        try:
            session = self._pool().get(timeout=timeout)
        except queue.Empty:
            raise Unavailable("all connections of the client are busy") from None
        try:
            session.deadline, session.patience, session.stopping = deadline, patience, stopping
            session.close_if_stale()
            yield session
        finally:
            if self._closed:
                session.close()
            self._pool().put(session)


def refuse_async(function: object) -> None:
    if inspect.iscoroutinefunction(function):
        raise TypeError("an async function would never be awaited: wrap it in asyncio.run")


@cache
def stop_on_signals() -> Event:
    """Return the event that SIGINT or SIGTERM sets in this process. The same signal again ends the process."""
    stop, forking = Event(), local()

    def handle(number: int, _: object) -> None:
        signal.signal(number, signal.SIG_DFL)
        spawn(stop.set)  # the interrupted thread may hold the event's lock

    def block() -> None:  # Python would discard a signal that reaches the child before restore
        forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, previous)

    def unblock() -> None:
        signal.pthread_sigmask(signal.SIG_SETMASK, forking.mask)

    def restore() -> None:
        stop_on_signals.cache_clear()
        for number, handler in previous.items():
            if signal.getsignal(number) is handle:
                signal.signal(number, handler or signal.SIG_DFL)
        unblock()

    previous = {number: signal.signal(number, handle) for number in (signal.SIGINT, signal.SIGTERM)}
    if hasattr(os, "fork"):
        os.register_at_fork(before=block, after_in_parent=unblock, after_in_child=restore)
    return stop
