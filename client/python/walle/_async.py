"""The verbs for asyncio. Each passes through to the code that Client uses."""

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable
from concurrent.futures import Future
from contextlib import closing
from dataclasses import dataclass, field
from itertools import islice
from typing import Any, Self, TypeVar

from ._client import Client
from ._consume import Delivery
from ._errors import NotLeader, UnknownOutcome
from ._follow import ALL_KEYS, STOP_CHECK, Follower
from ._lead import LEADING, Claim
from ._lease import Lease, Stop, now
from ._observe import Leader
from ._publish import Receipt
from ._queue import TIMEOUT, Queue
from ._reader import Entry, Position
from ._statements import Result
from ._stream import Row
from ._tasks import Cancellation, Tasks, call, note_informed, wait_for, watch
from ._threads import Threads
from ._work import Job, Worker, WorkOptions

T = TypeVar("T")

TIME_SLICE = 0.002  # after which a follower that is catching up lets other tasks run


class AsyncLease:
    """The task that has got this is cancelled soon after it is no longer active."""

    _lease: Lease

    @property
    def active(self) -> bool:
        """Whether to go on working: the lease lasts, and the program is not shutting down."""
        active = self._lease.active
        if not active:
            note_informed(self._lease)
        return active

    @property
    def remaining(self) -> float:
        """How long the lease lasts if no further renewal succeeds. It makes no request."""
        return self._lease.remaining

    async def sleep(self, seconds: float) -> bool:
        """Sleep, and return active."""
        if self.active:
            await asyncio.sleep(seconds)
        return self.active


class AsyncJob(AsyncLease):
    """A Job for an async handler."""

    _lease: Job

    def __init__(self, job: Job) -> None:
        self._lease, self.row, self.attempt = job, job.row, job.attempt
        self.entry_id, self.term, self.appended_at = job.entry_id, job.term, job.appended_at

    @property
    def cancelled(self) -> bool:
        """Whether a renewal has found that Queue.cancel has taken the job."""
        return self._lease.cancelled


@dataclass(frozen=True)
class AsyncDelivery(Entry, AsyncLease):
    """A Delivery for an async handler."""

    _lease: Lease = field(repr=False, compare=False)


class AsyncClaim(AsyncLease):
    """A Claim for an async leader."""

    _lease: Claim

    def __init__(self, claim: Claim) -> None:
        self._lease, self._appender, self.term = claim, Threads(1), claim.term

    @property
    def tail(self) -> int:
        """The id of the last entry. At first it is where the previous leader stopped."""
        return self._lease.tail

    async def append(self, *rows: Row, timeout: float = 30) -> int:
        """See Claim.append. Cancelling it ends the claim, like any unknown outcome."""
        try:
            return await call(self._appender, lambda left, _: self._lease.append(*rows, timeout=left), timeout)
        except asyncio.CancelledError:
            self._lease._lose("an append was cancelled")
            raise
        except (NotLeader, UnknownOutcome):
            note_informed(self._lease)
            raise


class AsyncClient:
    """Client for asyncio, with the same arguments and errors. It is not tied to an event loop.

    Any call can be cancelled. For lead, work and consume that is like their stop: they shut down in order, and then
    raise CancelledError. A stop may be an asyncio.Event or a threading.Event.
    """

    def __init__(self, url: str = "") -> None:
        self._client = Client(url)

    async def lead(
        self,
        stream: str,
        leader: Callable[[AsyncClaim], Awaitable[object]],
        *,
        name: str = "",
        lease: float | None = None,
        service: str = "",
        stop: Stop | None = None,
    ) -> None:
        """See Client.lead. The leader's task is cancelled once its claim is not active."""
        tasks = Tasks(stop)
        tasks.context.run(LEADING.set, True)

        def reign(claim: Claim) -> None:
            tasks.start(claim, lambda: leader(AsyncClaim(claim))).result()

        await tasks.run(lambda: self._client.lead(stream, reign, name=name, lease=lease, service=service, stop=tasks))

    async def publish(self, stream: str, *rows: Row, idempotent: bool = False, timeout: float = 30) -> Receipt:
        """See Client.publish. If it is cancelled, the rows may or may not be appended."""
        return await self._call(lambda left, stop: self._client._publish(stream, rows, idempotent, left, stop), timeout)

    async def follow(
        self,
        stream: str,
        after: Position | None = None,
        *,
        key: object = ALL_KEYS,
        wait: bool = True,
        stop: Stop | None = None,
    ) -> AsyncGenerator[Entry, None]:
        """See Client.follow. A follower has no thread or connection of its own."""
        follower, awaited, rested_at = Follower(stream, after, key, wait), None, now()
        with closing(self._client._steps(follower, stop)) as steps:
            for step in steps:
                if isinstance(step, Future):
                    if step is not awaited:
                        awaited, done = step, watch(step)
                    await wait_for(done, None if stop is None else STOP_CHECK)
                    rested_at = now()
                    continue
                yield step
                if now() - rested_at > TIME_SLICE:
                    await asyncio.sleep(0)
                    rested_at = now()

    async def work(
        self,
        consumer: str,
        handler: Callable[[AsyncJob], Awaitable[object]],
        *,
        handlers: int = 1,
        grace: float = 10,
        time_limit: float | None = None,
        until_empty: bool = False,
        fail_fast: bool = False,
        name: str = "",
        stop: Stop | None = None,
    ) -> None:
        """See Client.work. Each job gets a task, which is cancelled once the job is not active."""
        tasks, options = Tasks(stop), WorkOptions(handlers, grace, time_limit, until_empty, fail_fast, name)

        def start(job: Job) -> Future[None]:
            return tasks.start(job, lambda: handler(AsyncJob(job)))

        await tasks.run(Worker(self._client._nodes, consumer, start, options, self._client._stopping(tasks)).run)

    async def consume(
        self,
        consumer: str,
        handler: Callable[[AsyncDelivery], Awaitable[object]],
        *,
        name: str = "",
        lease: float | None = None,
        until_empty: bool = False,
        stop: Stop | None = None,
    ) -> None:
        """See Client.consume. The handler's task is cancelled once its entry is not active."""
        tasks = Tasks(stop)

        def handle(entry: Delivery) -> None:
            tasks.start(entry._lease, lambda: handler(AsyncDelivery(**vars(entry)))).result()

        await tasks.run(
            lambda: self._client.consume(consumer, handle, name=name, lease=lease, until_empty=until_empty, stop=tasks)
        )

    async def observe(self, stream: str, *, stop: Stop | None = None) -> AsyncGenerator[Leader | None, None]:
        """See Client.observe."""
        thread, cancellation = Threads(1), Cancellation(stop)
        leaders = self._client.observe(stream, stop=cancellation)
        try:
            while step := await asyncio.wrap_future(thread.submit(lambda: list(islice(leaders, 1)))):
                yield step[0]
        finally:
            cancellation.set()
            thread.submit(leaders.close)
            thread.close()

    def queue(self, consumer: str) -> "AsyncQueue":
        """See Client.queue."""
        return AsyncQueue(self, consumer)

    async def query(
        self, sql: str, *params: object, timeout: float = 30, stop: Stop | None = None
    ) -> list[dict[str, Any]]:
        """See Client.query."""
        query = self._client.query
        return await self._call(lambda left, stop: query(sql, *params, timeout=left, stop=stop), timeout, stop)

    async def execute(self, sql: str, *params: object, timeout: float = 30, stop: Stop | None = None) -> Result:
        """See Client.execute. If it is cancelled, the statements may or may not run."""
        execute = self._client.execute
        return await self._call(lambda left, stop: execute(sql, *params, timeout=left, stop=stop), timeout, stop)

    async def close(self) -> None:
        """See Client.close."""
        self._client.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def _call(self, function: Callable[[float, Stop], T], timeout: float, stop: Stop | None = None) -> T:
        return await call(self._client._resources().callers, function, timeout, stop)


class AsyncQueue:
    """A Queue for asyncio."""

    def __init__(self, client: AsyncClient, consumer: str) -> None:
        self._client, self._consumer = client, consumer

    async def pause(self) -> None:
        await self._call(Queue.pause)

    async def resume(self) -> None:
        await self._call(Queue.resume)

    async def set_max_in_flight(self, limit: int) -> None:
        await self._call(lambda queue: queue.set_max_in_flight(limit))

    async def cancel(self, *ids: int, running: bool = False) -> list[int]:
        return await self._call(lambda queue: queue.cancel(*ids, running=running))

    async def run_now(self, *ids: int) -> list[int]:
        return await self._call(lambda queue: queue.run_now(*ids))

    async def retry(self, *ids: int) -> list[int]:
        return await self._call(lambda queue: queue.retry(*ids))

    async def _call(self, method: Callable[[Queue], T]) -> T:
        def run(left: float, stop: Stop) -> T:
            return method(Queue(self._consumer, lambda sql: self._client._client._repeat(sql, (), left, stop)))

        return await self._client._call(run, TIMEOUT)
