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
from typing import NamedTuple
from weakref import WeakValueDictionary

from ._errors import Diverged, Temporary, Trimmed, Unavailable
from ._lease import now
from ._pool import Pool
from ._reader import Entry, Page, Position, Reader
from ._session import Backoff, Nodes, Session, retry
from ._threads import Threads, settle, spawn
from ._values import comparable

BACKLOG_SESSIONS = 2  # for all streams of a client
WINDOW_PAGES, WINDOW_BYTES = 256, 8 << 20
CHECK_EVERY = 4  # seconds after which an idle feed checks that its node has a majority, and the stream is the same
LINGER = 2  # seconds for which a feed goes on without a request


class Request(NamedTuple):
    reader: Reader
    answer: Future[list[Entry]]  # the follower cancels it when it leaves


class Window:
    """The latest pages of a stream, without a gap. Each has an index by key, in which None stands for all entries."""

    def __init__(self, at: Position) -> None:
        self.start = self.end = at
        self.pages: deque[tuple[Page, dict[object, list[Entry]]]] = deque()
        self.size = 0

    def add(self, page: Page, key: str | None) -> None:
        index: dict[object, list[Entry]] = {None: page.entries}
        if key:
            for entry in page.entries:
                index.setdefault(comparable(entry.row[key]), []).append(entry)
        self.pages.append((page, index))
        self.end, self.size = page.end, self.size + page.size
        while len(self.pages) > (WINDOW_PAGES if self.size <= WINDOW_BYTES else 1):
            oldest, _ = self.pages.popleft()
            self.start, self.size = oldest.end, self.size - oldest.size

    def has_passed(self, at: Position) -> bool:
        return at.stream == self.start.stream and at.entry_id < self.start.entry_id

    def take(self, reader: Reader) -> list[Entry] | None:
        """Advance a reader to its next entries, or else to the end. Return None if its position is not in here."""
        at, known, unread = reader.at, self.end, []
        for page, index in reversed(self.pages):
            if page.end.entry_id <= at.entry_id:
                break
            seen = at.entry_id - page.after.entry_id
            known = page.entries[seen - 1].position if seen > 0 else page.after
            unread.append((page, index))
        same_term = at.term == known.term or 0 in (at.term, known.term)
        if (at.entry_id, at.stream) != (known.entry_id, known.stream) or not same_term:
            return None
        for page, index in reversed(unread):
            reader.advance(page.end)
            if entries := [entry for entry in index.get(comparable(reader.key), ()) if entry.entry_id > at.entry_id]:
                return entries
        return []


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
        self.backlog: deque[Request] = deque()  # the first is having its turn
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
        if not self.backlog:
            self.shared.threads.submit(self.take_turn)
        self.backlog.append(request)

    def take_turn(self, backoff: Backoff | None = None) -> None:
        """Try once to read a page for the first request of the backlog, and arrange the next turn.

        After a failure, the turns have a backoff, and keep off the shared sessions so as not to hold up other streams.
        """
        with self.lock:
            request, failure = self.backlog[0], None
        try:
            with closing(Session(self.shared.nodes)) if backoff else self.shared.pool.borrow() as session:
                self.read_for(request, session)
        except Temporary as error:
            failure = error
        except Exception as error:  # noqa: BLE001 (the follower raises it)
            settle(request.answer, error)
        with self.lock:
            self.backlog.popleft()
            if failure:
                self.backlog.append(request)
                spawn(lambda: self.take_turn_after(failure, backoff or Backoff()))
            elif self.backlog:
                self.shared.threads.submit(self.take_turn)

    def take_turn_after(self, failure: Temporary, backoff: Backoff) -> None:
        backoff.wait(failure)
        self.take_turn(backoff)

    def read_for(self, request: Request, session: Session) -> None:
        reader, answer = request
        session.stopping = lambda: self.shared.pool.closed or answer.cancelled()
        if session.stopping():
            return settle(answer, [])
        wants_new_entries = reader.has_history()
        entries = reader.next_page(session).entries
        if entries or not wants_new_entries:
            settle(answer, entries)
            return
        with self.lock:
            if not self.window:
                session.close()  # a lone follower needs only one connection
                window, self.used_at = Window(reader.at), now()
                spawn(lambda: self.follow_tail(window))
                self.window = window
            self.route(request, just_checked=reader.at_tail())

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
                    page = retry(lambda: reader.next_page(session, CHECK_EVERY), self.is_unused)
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
