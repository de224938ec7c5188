"""How the followers of a stream share connections.

    follower ── asks for its next entries ──→ Feed ─┬─ Window: the latest pages, read once by the feed's own session
                                                    └─ backlog: the follower's Reader gets a turn on a borrowed session

A follower has no thread, connection or queue: only a Reader, and a future while it asks. So a slow one holds up nobody,
and one that has left needs no cleaning up. The Reader belongs to the feed until that future is done.
"""

import threading
from collections import deque
from concurrent.futures import Future
from contextlib import closing
from weakref import WeakValueDictionary

from ._batch import Batch, Request
from ._errors import Diverged, Temporary, Trimmed, Unavailable
from ._lease import now
from ._pool import Pool
from ._reader import Entry, Page, Position, Reader
from ._session import Backoff, Nodes, Session, retry
from ._threads import Threads, settle, spawn
from ._window import Window

BACKLOG_SESSIONS = 2  # for all streams of a client
CHECK_EVERY = 4  # seconds after which an idle feed checks that its node has a majority, and the stream is the same
BATCH_SIZE = 200  # requests
LINGER = 2  # seconds for which a feed goes on without a request


class Feeds:
    """The feeds of one client in one process, and what they share."""

    def __init__(self, nodes: Nodes) -> None:
        self.nodes, self.pool, self.threads = nodes, Pool(nodes, BACKLOG_SESSIONS), Threads(BACKLOG_SESSIONS)
        self.lock = threading.Lock()  # guards by_name
        self.by_name: WeakValueDictionary[str, Feed] = WeakValueDictionary()

    def get(self, name: str) -> "Feed":
        with self.lock:
            return self.by_name.setdefault(name, Feed(self, name))


class Feed:
    """Answers the requests of all followers of one stream. An empty answer means: look around, and ask again."""

    def __init__(self, shared: Feeds, name: str) -> None:
        self.shared, self.name = shared, name
        self.lock = threading.Lock()  # guards the fields below
        self.window: Window | None = None  # while a thread runs follow_tail
        self.waiting: list[Request] = []  # for that thread's next page or check
        self.backlog: deque[Request] = deque()
        self.taking_turns = False
        self.used_at = now()

    def ask(self, reader: Reader) -> Future[list[Entry]]:
        request = Request(reader, Future())
        with self.lock:
            self.route(request)
        return request.answer

    def route(self, request: Request, just_checked: bool = False) -> None:
        """Answer a request from the window, or queue it. The lock is held.

        A reader reads its history itself, so a new follower gets no entry that was trimmed or revoked before it began.
        """
        reader, window = request.reader, self.window
        if window and reader.has_history() and not window.has_passed(reader.at):
            self.used_at = now()
            entries = window.take(reader)
            if entries:
                return settle(request.answer, entries)
            # If a checked position is not in the window, the feed is behind, or has yet to notice a recovery.
            if entries is not None or just_checked:
                return self.waiting.append(request)
        if not self.taking_turns:
            self.shared.threads.submit(self.take_turn)
            self.taking_turns = True
        self.backlog.append(request)

    def take_turn(self, backoff: Backoff | None = None) -> None:
        """Serve the first requests of the backlog, and arrange the next turn.

        After a failure, the turns have a backoff, and keep off the shared sessions so as not to hold up other streams.
        """
        with self.lock:
            first = [self.backlog.popleft() for _ in range(min(len(self.backlog), BATCH_SIZE))]
        batch = Batch([request for request in first if not request.answer.cancelled()])
        try:
            with closing(Session(self.shared.nodes)) if backoff else self.shared.pool.borrow() as session:
                session.stopping = lambda: self.shared.pool.closed or all(request.answer.done() for request in first)
                if not session.stopping():
                    batch.read(session)
                if batch.found_nothing and not self.window:
                    session.close()  # a lone follower needs only one connection
                    self.open_window(max(request.reader.at for request in batch.found_nothing))
        except Exception as error:  # noqa: BLE001 (the followers raise it)
            for request in first:
                settle(request.answer, error)
        with self.lock:
            self.requeue(batch)
            self.taking_turns = bool(self.backlog)
            if self.backlog and batch.failed:
                spawn(lambda: self.take_turn_after(batch.failed.popitem()[1], backoff or Backoff()))
            elif self.backlog:
                self.shared.threads.submit(self.take_turn)

    def requeue(self, batch: Batch) -> None:
        """Requests that had no turn keep their places, and those that have failed go last. The lock is held."""
        for request in reversed(batch.requests):
            if self.shared.pool.closed or request.answer.done():
                settle(request.answer, [])
            elif request in batch.found_nothing:
                self.route(request, just_checked=request.reader.at_tail())
            elif request in batch.failed:
                self.backlog.append(request)
            else:
                self.backlog.appendleft(request)

    def take_turn_after(self, failure: Temporary, backoff: Backoff) -> None:
        backoff.wait(failure)
        self.take_turn(backoff)

    def open_window(self, at: Position) -> None:
        with self.lock:
            window, self.used_at = Window(at), now()
            spawn(lambda: self.follow_tail(window))
            self.window = window

    def is_unused(self) -> bool:
        with self.lock:
            idle = now() - self.used_at > LINGER and all(request.answer.cancelled() for request in self.waiting)
        return idle or self.shared.pool.closed

    def follow_tail(self, window: Window) -> None:
        reader, session = Reader(self.name, window.end), Session(self.shared.nodes)
        session.stopping = self.is_unused
        try:
            with closing(session):
                while True:
                    page = retry(lambda: reader.confirm(session, reader.fetch(session, CHECK_EVERY)), self.is_unused)
                    self.distribute(window, page, reader.stream.key if reader.stream else None)
        except Exception as error:  # noqa: BLE001 (the followers raise it)
            with self.lock:
                waiting, self.waiting, self.window = self.waiting, [], None
            for request in waiting:  # these errors concern the feed's position, and each follower checks its own
                settle(request.answer, [] if isinstance(error, Unavailable | Trimmed | Diverged) else error)

    def distribute(self, window: Window, page: Page, key: str | None) -> None:
        with self.lock:
            if page.entries:
                window.add(page, key)
            waiting, self.waiting = self.waiting, []
            for request in waiting:
                if not request.answer.cancelled():
                    self.route(request)
