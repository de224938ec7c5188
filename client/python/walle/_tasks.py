"""The bridge between asyncio and the threads that talk to the cluster.

Leases are kept on threads on purpose: a handler that blocks the event loop costs no claim and no job.
"""

import asyncio
import inspect
import sys
import threading
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from contextlib import AbstractContextManager, nullcontext, suppress
from contextvars import ContextVar, copy_context
from typing import Any, TypeVar

from ._errors import Error, Stopped, Unavailable
from ._lease import TICK, Lease, Stop, now
from ._threads import Threads, settle, spawn

T = TypeVar("T")

CLEAN_UP_TIME = 5  # seconds for which a task that is ending already is not cancelled


def watch(future: Future[Any]) -> asyncio.Future[None]:
    """Tell the loop when a future is done. Unlike with wrap_future, nobody has to fetch its error."""
    loop = asyncio.get_running_loop()
    done: asyncio.Future[None] = loop.create_future()

    def wake(_: object) -> None:
        with suppress(RuntimeError):  # the loop is closed
            loop.call_soon_threadsafe(done.set_result, None)

    future.add_done_callback(wake)
    return done


async def wait_for(done: asyncio.Future[None], timeout: float | None = None) -> bool:
    if not done.done():
        await asyncio.wait([done], timeout=timeout)  # before Python 3.11.3, asyncio.timeout fails in a cancelled task
    return done.done()


def shielded_from_anyio() -> AbstractContextManager[object]:
    """A cancelled scope of anyio cancels its tasks again at each await, which would count as a second cancellation."""
    anyio = sys.modules.get("anyio")
    return anyio.CancelScope(shield=True) if anyio else nullcontext()


class Cancellation(threading.Event):
    """The stop of a blocking call. It is set if the task has left, or if the program's own stop is set."""

    def __init__(self, stop: Stop | None) -> None:
        super().__init__()
        self.stop = stop

    def is_set(self) -> bool:
        return super().is_set() or (self.stop is not None and self.stop.is_set())


async def call(threads: Threads, function: Callable[[float, Stop], T], timeout: float, stop: Stop | None = None) -> T:
    """Run a blocking call, which gets what is left of the timeout, and its stop."""
    deadline, cancellation = now() + timeout, Cancellation(stop)
    future = threads.submit(lambda: function(max(0, deadline - now()), cancellation))
    done = watch(future)
    try:
        if not await wait_for(done, timeout) and future.cancel():
            raise Unavailable("all connections of the client are busy")
        await wait_for(done)
        return future.result()
    finally:
        future.cancel()
        cancellation.set()


class Holder:
    """Decides when to cancel the task that holds a lease.

    The task may learn of the end first: from active, from a failed append, or because asyncio.run cancels all tasks.
    It is then probably in its finally block, which a cancellation would abort, so it gets some time.
    """

    def __init__(self, task: asyncio.Task[None], lease: Lease) -> None:
        self.task, self.lease = task, lease
        self.spared_until: float | None = None

    def spare(self) -> None:
        self.spared_until = self.spared_until or now() + CLEAN_UP_TIME

    def is_due(self) -> bool:
        if self.lease.active:
            return False
        if self.task.cancelling() and self.lease.remaining:  # a mere timeout must not prolong a lost lease's task
            self.spare()
        return self.spared_until is None or now() >= self.spared_until


HOLDER: ContextVar[Holder] = ContextVar("holder")


def note_informed(lease: Lease) -> None:
    """Record that the calling task knows that a lease is not active. Only the holder's own task counts."""
    holder = HOLDER.get(None)
    with suppress(RuntimeError):  # the caller is on a thread without a loop
        if holder and holder.lease is lease and holder.task is asyncio.current_task():
            holder.spare()


class Tasks:
    """Runs one blocking call of lead, work or consume on a thread, and the program's functions as tasks of the loop.

    It is also the stop of that call.
    """

    def __init__(self, stop: Stop | None) -> None:
        self.loop, self.context, self.cancellation = asyncio.get_running_loop(), copy_context(), Cancellation(stop)
        caller = asyncio.current_task()
        assert caller
        self.caller, self.earlier_cancellations = caller, caller.cancelling()
        self.running: dict[asyncio.Task[None], Holder] = {}  # owned by the loop, like the two below
        self.cancelled: set[asyncio.Task[None]] = set()  # the loop refers to tasks only weakly
        self.abandoned = False

    def is_set(self) -> bool:
        # asyncio.run cancels all tasks at once, so a handler may notice the shutdown before the caller does.
        return self.cancellation.is_set() or self.caller.cancelling() > self.earlier_cancellations

    async def run(self, function: Callable[[], None]) -> None:
        """The first cancellation waits for an orderly end. After another, the thread cleans up by itself."""
        future = spawn(function)
        done = watch(future)
        try:
            await self.supervise(done)
        except asyncio.CancelledError:
            self.cancellation.set()
            with shielded_from_anyio():
                await self.supervise(done)
            raise
        finally:
            self.cancellation.set()
            self.abandoned = True
            self.cancel_inactive()
        future.result()

    async def supervise(self, done: asyncio.Future[None]) -> None:
        while not await wait_for(done, TICK):
            self.cancel_inactive()

    def cancel_inactive(self) -> None:
        for task, holder in list(self.running.items()):
            if not task.done() and (self.abandoned or holder.is_due()):
                holder.lease._interrupt()
                del self.running[task]
                self.cancelled.add(task)
                task.cancel()

    def start(self, lease: Lease, function: Callable[[], Awaitable[object]]) -> Future[None]:
        """From the thread, start a task that is cancelled once the lease is not active."""
        result: Future[None] = Future()

        async def handle() -> None:
            if self.abandoned or not lease.active:
                return settle(result, Stopped("the function was not started"))
            task, failure = asyncio.current_task(), None
            assert task
            self.running[task] = Holder(task, lease)
            HOLDER.set(self.running[task])
            try:
                running = function()
                if not inspect.isawaitable(running):
                    raise TypeError("AsyncClient needs an async function: use Client for one that blocks")
                await running
            except Exception as error:  # noqa: BLE001 (the thread judges it)
                failure = error
            if self.is_set() and task.cancelling():  # the function has caught a shutdown's cancellation
                lease._interrupt()
            settle(result, failure)  # at once, since the loop may be busy with other handlers before it calls finish

        def finish(task: asyncio.Task[None]) -> None:
            expected = task in self.cancelled or self.is_set()
            self.running.pop(task, None)
            self.cancelled.discard(task)
            if task.cancelled():
                settle(result, (Stopped if expected else Error)("the function's task was cancelled"))
            else:
                settle(result, task.exception())

        def create() -> None:
            self.loop.create_task(handle(), context=self.context.copy()).add_done_callback(finish)

        self.loop.call_soon_threadsafe(create)
        return result
