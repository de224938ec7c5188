from collections.abc import Callable, Generator
from concurrent.futures import Future

from ._errors import Closed, ReplayStopped
from ._feed import Feeds
from ._lead import LEADING
from ._lease import Predicate
from ._reader import Entry, Position, Reader
from ._values import copy_row

__all__ = ["ALL_KEYS", "STOP_CHECK", "Entry", "Follower", "Position"]  # pickles of release 0.5 look for the types here

STOP_CHECK = 0.5  # how often a waiting follower looks at its stop
ALL_KEYS = object()  # the default key: None must not mean that, since a key that is missing by mistake is None


class Follower:
    """One call of follow. It never blocks, so it serves threads and asyncio alike."""

    def __init__(self, name: str, after: Position | None, key: object, wait: bool) -> None:
        after = None if after is None else Position(*after)  # from JSON or a table, it is a list or a tuple
        if after and after.entry_id < 0:
            raise ValueError(f"a position cannot have the negative entry {after.entry_id}")
        if key is None:
            raise TypeError("the key is None; to follow all entries, leave the key out")
        self.reader = Reader(name, after, None if key is ALL_KEYS else key, wait)
        self.wait, self.in_leader = wait, LEADING.get()

    def steps(
        self, feeds: Callable[[], Feeds], stopping: Predicate, closed: Predicate
    ) -> Generator[Entry | Future[list[Entry]], None, None]:
        """Yield the entries, and between them futures for which the caller has to wait a while."""
        reader, feed = self.reader, feeds().get(self.reader.name)
        while self.wait or not reader.has_history():
            if stopping():
                return self.end_early(closed())
            if feed.shared is not feeds():  # this is a fork, which lacks the feed's threads
                feed = feeds().get(reader.name)
            answer = feed.ask(reader)
            try:
                while not answer.done():
                    yield answer
                    if stopping():
                        return self.end_early(closed())
            finally:
                answer.cancel()
            for entry in answer.result():
                if not self.wait and entry.entry_id > (reader.first_tail or 0):
                    return
                if stopping():
                    return self.end_early(closed())
                if reader.shares_rows:
                    yield Entry(entry.entry_id, entry.position, entry.appended_at, copy_row(entry.row))
                else:
                    yield entry

    def end_early(self, closed: bool) -> None:
        """Raise an error where a part of the stream must not pass for the whole."""
        if self.wait:
            return
        if self.in_leader or LEADING.get():
            raise ReplayStopped(f"the replay of {self.reader.name!r} was stopped before its end")
        if closed:
            raise Closed("the client is closed")
