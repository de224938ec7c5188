"""How the followers of a stream share connections.

    follower ── asks for its next entries ──→ Feed ─┬─ Window: the latest pages, read once by the feed's own session
                                                    └─ backlog: those that are behind share a statement

A follower has no thread, connection or queue: only a Reader, and a future while it asks. So a slow one holds up nobody,
and one that has left needs no cleaning up. The Reader belongs to the feed until that future is done.
"""

import threading
from concurrent.futures import Future
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from itertools import islice
from weakref import WeakValueDictionary

from ._errors import Diverged, Temporary, Trimmed, Unavailable, sqlstate
from ._lease import now
from ._pool import Pool
from ._read import read
from ._reader import Entry, Page, Position, Reader
from ._session import Backoff, Nodes, Session
from ._threads import Threads, settle, spawn
from ._window import Window

BACKLOG_SESSIONS = 2  # for all streams of a client
CHECK_AFTER, CHECK_EVERY = 2, 5  # seconds without an entry after which the node checks that it has a majority
MAX_TOGETHER, SHARE_BYTES = 256, 16 << 10  # the followers in one statement, and the size of their pages then
PAGE_BYTES, FEED_PAGE_BYTES = 1 << 20, 256 << 10
CROWD, CROWD_PAUSE = 64, 0.5  # while so many are behind, the feed reads once a turn, and not after each commit
LINGER = 2  # seconds for which a feed goes on without a request


@dataclass(eq=False)
class Request:
    reader: Reader
    answer: Future[list[Entry]]  # the follower cancels it when it leaves
    alone: bool = False  # the node has refused it among others, and is going to say why

    def goes_with(self, other: "Request") -> bool:
        alike = (self.reader.key is None) == (other.reader.key is None)
        return other is self or (alike and not self.alone and not other.alone)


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
        self.together = MAX_TOGETHER  # a failed turn halves it, until one follower is left to take the error
        self.lock = threading.Lock()  # guards the fields below
        self.turn_ended = threading.Condition(self.lock)
        self.window: Window | None = None  # while a thread runs follow_tail
        self.waiting: list[Request] = []  # for that thread's next page or check
        self.backlog: list[Request] = []
        self.taking_turns = False
        self.used_at = now()

    def ask(self, reader: Reader) -> Future[list[Entry]]:
        request = Request(reader, Future())
        with self.lock:
            self.route(request)
        return request.answer

    def route(self, request: Request) -> None:
        """Answer a request from the window, or queue it. The lock is held.

        A reader reads its history itself, so a new follower gets no entry that was trimmed or revoked before it began.
        """
        reader = request.reader
        if reader.caught_up:
            window, self.used_at = self.window or self.open_window(reader.at), now()
            entries = window.take(reader)
            if entries:
                return settle(request.answer, entries)
            if entries is not None or window.has_yet_to_reach(reader.at):
                return self.waiting.append(request)
            if not window.has_passed(reader.at):  # one of the two is from before a recovery, or of another stream
                self.close_window([])
        if not self.taking_turns:
            self.shared.threads.submit(self.take_turn)
            self.taking_turns = True
        self.backlog.append(request)

    def take_turn(self, backoff: Backoff | None = None) -> None:
        """Serve the first requests of the backlog with one statement, and arrange the next turn.

        After a failure, the turns have a backoff, and keep off the shared sessions so as not to hold up other streams.
        """
        with self.lock:
            batch = list(islice(filter(self.backlog[0].goes_with, self.backlog), self.together))
        failure = None
        try:
            with closing(Session(self.shared.nodes)) if backoff else self.shared.pool.borrow() as session:
                session.stopping = lambda: self.shared.pool.closed or all(request.answer.done() for request in batch)
                if not session.stopping():
                    self.serve(session, batch)
        except Exception as error:  # noqa: BLE001 (a follower raises it)
            failure = error if isinstance(error, Temporary) else None
            if failure or len(batch) > 1:
                self.together = max(1, len(batch) // 2)
            else:
                settle(batch[0].answer, error)
        with self.lock:
            for request in self.backlog if self.shared.pool.closed else ():
                settle(request.answer, [])
            self.backlog = [request for request in self.backlog if not request.answer.done()]
            last = {request for request in batch if request.alone or len(batch) == 1}  # so that they hold up no other
            self.backlog.sort(key=last.__contains__)
            self.taking_turns = bool(self.backlog)
            self.turn_ended.notify_all()
            if self.backlog and failure:
                spawn(lambda: self.take_turn_after(failure, backoff or Backoff()))
            elif self.backlog:
                self.shared.threads.submit(self.take_turn)

    def serve(self, session: Session, batch: list[Request]) -> None:
        readers = [request.reader for request in batch]
        pages = read(session, readers, min(PAGE_BYTES, SHARE_BYTES * self.together // len(batch)))
        self.together = min(2 * self.together, MAX_TOGETHER)
        for request, page in zip(batch, pages, strict=False):
            request.alone = page is None
            if page:
                request.reader.advance(page)
                if request.reader.waits and request.reader.caught_up and not self.window and len(self.backlog) == 1:
                    session.close()  # a lone follower needs only one connection
                settle(request.answer, page.entries)

    def take_turn_after(self, failure: Temporary, backoff: Backoff) -> None:
        backoff.wait(failure)
        self.take_turn(backoff)

    def open_window(self, at: Position) -> Window:
        window = Window(at)
        spawn(lambda: self.follow_tail(window))
        self.window = window
        return window

    def close_window(self, outcome: list[Entry] | Exception) -> None:
        """Send the waiting followers back to their own reads, which tell each whether it can go on."""
        waiting, self.waiting, self.window = self.waiting, [], None
        for request in waiting:
            request.reader.caught_up = False
            settle(request.answer, outcome)

    def is_unused(self, window: Window) -> bool:
        with self.lock:
            idle = now() - self.used_at > LINGER and all(request.answer.cancelled() for request in self.waiting)
            return idle or self.window is not window or self.shared.pool.closed

    def follow_tail(self, window: Window) -> None:
        reader, session, wait = Reader(self.name, window.end), Session(self.shared.nodes), CHECK_AFTER
        session.stopping = lambda: self.is_unused(window)
        try:
            with closing(session):
                while page := session.retry(partial(read, session, [reader], FEED_PAGE_BYTES, wait))[0]:
                    reader.advance(page)
                    wait = CHECK_AFTER if page.entries else CHECK_EVERY
                    with self.lock:
                        began = now()
                        if self.window is window:
                            self.distribute(window, page)
                        if len(self.backlog) >= CROWD and page.size < FEED_PAGE_BYTES:
                            self.turn_ended.wait(CROWD_PAUSE)
                        elif len(self.waiting) >= CROWD and page.size < FEED_PAGE_BYTES:
                            # Each page visits all who wait. Without a rest, a busy stream would starve the program.
                            self.turn_ended.wait(min(4 * (now() - began), CROWD_PAUSE))
        except Exception as error:  # noqa: BLE001 (the followers raise it, unless it concerns the feed's position)
            with self.lock:
                if self.window is window:
                    own = isinstance(error, Unavailable | Trimmed | Diverged) or sqlstate(error) == "XX001"
                    self.close_window([] if own else error)

    def distribute(self, window: Window, page: Page) -> None:
        if page.entries:
            window.add(page)
        waiting, self.waiting = self.waiting, []
        for request in waiting:
            if not page.entries and window.has_yet_to_reach(request.reader.at):  # a recovery may have cut the stream
                request.reader.caught_up = False
            if not request.answer.cancelled():
                self.route(request)
