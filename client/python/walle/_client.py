import inspect
import os
from collections.abc import Callable, Generator, Iterator
from concurrent.futures import Future
from contextlib import closing, contextmanager, suppress
from typing import Any, Self

from ._consume import Delivery, consume
from ._errors import Closed
from ._feed import Feeds
from ._follow import ALL_KEYS, STOP_CHECK, Follower
from ._handlers import Handlers
from ._lead import Candidate, Claim, reign
from ._lease import Predicate, Stop, now
from ._observe import Leader, Observer
from ._pool import Pool
from ._publish import Publication, Receipt
from ._queue import TIMEOUT, Queue
from ._reader import Entry, Position
from ._session import LONGEST, PATIENCE, Nodes, Session
from ._statements import Result, execute, from_file, repeatable
from ._stream import Row, Stream, check_rows
from ._threads import Threads
from ._work import SHORTAGES, Job, Worker, WorkOptions

POOL_SIZE = 16


class Resources:
    """What a client has once in each process: a fork lacks its parent's threads, and must not use its sockets."""

    def __init__(self, nodes: Nodes) -> None:
        self.pool, self.feeds = Pool(nodes, POOL_SIZE), Feeds(nodes)
        self.callers = Threads(POOL_SIZE)  # use the pool for AsyncClient


class Client:
    """Talks to one cluster, from any number of threads. It connects when it needs to.

    The URL is in either of libpq's forms, and should list all nodes: postgres://app@db1:7432,db2:7432,db3:7432/walle.
    PGHOST and libpq's other variables supply what it leaves out. Without both, the cluster is that of walle demo.
    """

    def __init__(self, url: str = "") -> None:
        self._nodes = Nodes(url)
        self._streams: dict[str, Stream] = {}
        self._by_process: dict[int, Resources] = {}
        self._closed = False

    def lead(
        self,
        stream: str,
        leader: Callable[[Claim], object],
        *,
        name: str = "",
        lease: float | None = None,
        service: str = "",
        stop: Stop | None = None,
    ) -> None:
        """Call leader whenever this program is elected. It must return once its claim is not active.

        After a lost claim, lead waits for the next. Otherwise it releases the stream, and ends as leader has. Others
        see the name (by default program@host:pid), and wait for the lease (by default the stream's) after a crash.
        If the stream belongs to a service, name that.
        """
        refuse_async(leader)
        stopping = self._stopping(stop)
        while reign(Candidate(Session(self._nodes), stream, name, lease, service=service), leader, stopping):
            pass

    def publish(self, stream: str, *rows: Row, idempotent: bool = False, timeout: float = 30) -> Receipt:
        """Append rows atomically to a shared stream, and never twice.

        If a node fails before it answers, rows that give a unique key of one column, or a version, are repeated until
        the outcome is known; others raise UnknownOutcome. With idempotent, it is no Conflict if the stream has the same
        rows already.
        """
        return self._publish(stream, rows, idempotent, timeout, None)

    def follow(
        self,
        stream: str,
        after: Position | None = None,
        *,
        key: object = ALL_KEYS,
        wait: bool = True,
        stop: Stop | None = None,
    ) -> Iterator[Entry]:
        """Yield the entries after a position, or from the oldest, once each and in order, or raise Trimmed or Diverged.

        With a key, only the entries of that key; None is a TypeError. Without wait, it ends after the entries that were
        acknowledged when it began; if it is stopped before that inside a leader's function, it raises Stopped.
        """
        steps = self._steps(Follower(stream, after, key, wait), stop)

        def entries() -> Iterator[Entry]:
            with closing(steps):
                for step in steps:
                    if isinstance(step, Entry):
                        yield step
                    else:
                        with suppress(TimeoutError):
                            step.exception(STOP_CHECK)

        return entries()

    def work(
        self,
        consumer: str,
        handler: Callable[[Job], object],
        *,
        handlers: int = 1,
        grace: float = 10,
        time_limit: float | None = None,
        until_empty: bool = False,
        fail_fast: bool = False,
        name: str = "",
        stop: Stop | None = None,
    ) -> None:
        """Call handler for the jobs of a consumer with readers = 'any', on up to so many threads. A job may come twice.

        Returning acknowledges the job. Raising fails the attempt, except for Postpone and Park. After stop, work waits
        for the handlers, whose jobs stay active for the grace. walle.deliveries shows the name.

        At the time limit the attempt fails, the job is no longer active, and another thread replaces the handler's.
        With until_empty, work returns once all jobs are done, parked, postponed or scheduled for later.
        With fail_fast, which is for tests, the first failed attempt ends work, and its error is raised.
        """
        refuse_async(handler)
        options = WorkOptions(handlers, grace, time_limit, until_empty, fail_fast, name)
        with closing(Handlers(handler)) as threads:
            Worker(self._nodes, consumer, threads.start, options, self._stopping(stop)).run()

    def consume(
        self,
        consumer: str,
        handler: Callable[[Delivery], object],
        *,
        name: str = "",
        lease: float | None = None,
        until_empty: bool = False,
        stop: Stop | None = None,
    ) -> None:
        """Call handler on this thread for each entry after a consumer's position, in order. Other programs stand by.

        Returning acknowledges the entry, in the background, so the last ones may come again after a failure. An error
        of the handler ends consume. With until_empty, so does the end of the stream.
        """
        refuse_async(handler)
        candidate = Candidate(Session(self._nodes, name, SHORTAGES), consumer, name, lease, "CONSUMER")
        consume(candidate, handler, until_empty, self._stopping(stop))

    def observe(self, stream: str, *, stop: Stop | None = None) -> Generator[Leader | None, None, None]:
        """Yield the present leader of a stream or None, then each change. Changes in quick succession may be merged.

        It is a hint, good for routing requests: only Claim.active tells a program that it leads.
        """
        return Observer(Session(self._nodes), stream, self._stopping(stop)).run()

    def queue(self, consumer: str) -> Queue:
        """Return the controls of a consumer with workers."""
        return Queue(consumer, lambda sql: self._repeat(sql, (), TIMEOUT, None))

    def query(self, sql: str, *params: object, timeout: float = 30, stop: Stop | None = None) -> list[dict[str, Any]]:
        """Run a SELECT, CREATE OR ALTER or CREATE … IF NOT EXISTS on any node. Write %s for a parameter, and %% for %.

        A single % will do if there are no parameters. After stop, it raises Stopped, a kind of Unavailable.
        """
        if repeatable(sql) != [True]:
            takes = "one SELECT, CREATE OR ALTER or CREATE … IF NOT EXISTS"
            raise ValueError(f"query may repeat its statement, so it takes {takes}: use execute for others")
        return self._repeat(from_file(sql, bool(params)), params, timeout, stop)

    def execute(self, sql: str, *params: object, timeout: float = 30, stop: Stop | None = None) -> Result:
        """Run any statements in a session of their own. Write %s for a parameter, and %% for %.

        A single % will do in a comment, or if there are no parameters, so the text of a file needs no escaping.
        If a node fails before it answers, they are repeated if query would take each. Others raise UnknownOutcome.
        """
        self._check_open()
        session = Session(self._nodes)
        session.limit(timeout, timeout, self._stopping(stop))
        return execute(session, from_file(sql, bool(params)), params)

    def close(self) -> None:
        """Close the idle connections, and stop all calls that take a stop."""
        self._closed = True
        self._resources().pool.close()
        self._resources().feeds.pool.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _publish(
        self, stream: str, rows: tuple[Row, ...], idempotent: bool, timeout: float, stop: Stop | None
    ) -> Receipt:
        check_rows(rows)
        with self._borrow(timeout, PATIENCE, lambda: stop is not None and stop.is_set()) as session:
            return Publication(session, self._streams, stream, idempotent).run(rows)

    def _steps(self, follower: Follower, stop: Stop | None) -> Generator[Entry | Future[list[Entry]], None, None]:
        yield from follower.steps(lambda: self._resources().feeds, self._stopping(stop), lambda: self._closed)

    def _repeat(self, sql: str, params: tuple[object, ...], timeout: float, stop: Stop | None) -> list[dict[str, Any]]:
        with self._borrow(timeout, timeout, self._stopping(stop)) as session:

            def attempt() -> list[dict[str, Any]]:
                session.open()
                return session.query(sql, *params)

            return session.retry(attempt)

    def _stopping(self, stop: Stop | None) -> Predicate:
        return lambda: self._closed or (stop is not None and stop.is_set())

    def _check_open(self) -> None:
        if self._closed:
            raise Closed("the client is closed")

    def _resources(self) -> Resources:
        pid = os.getpid()
        return self._by_process.get(pid) or self._by_process.setdefault(pid, Resources(self._nodes))

    @contextmanager
    def _borrow(self, timeout: float, patience: float, stopping: Predicate) -> Iterator[Session]:
        self._check_open()
        deadline = now() + timeout
        with self._resources().pool.borrow(min(timeout, LONGEST)) as session:
            session.limit(deadline - now(), patience, stopping)
            yield session


def refuse_async(function: object) -> None:
    if inspect.iscoroutinefunction(function):
        raise TypeError("an async function would never be awaited: use AsyncClient")
