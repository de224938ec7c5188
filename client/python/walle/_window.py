from collections import deque

from ._reader import Entry, Page, Position, Reader
from ._values import comparable

WINDOW_PAGES, WINDOW_BYTES = 256, 8 << 20


class Window:
    """The latest pages of a stream, without a gap. Each has an index by key, in which None stands for all entries."""

    def __init__(self, at: Position) -> None:
        self.start = self.end = at
        self.pages: deque[tuple[Page, dict[object, list[Entry]]]] = deque()
        self.size = 0

    def add(self, page: Page) -> None:
        index: dict[object, list[Entry]] = {None: page.entries}
        if key := page.key_column:
            for entry in page.entries:
                index.setdefault(comparable(entry.row[key]), []).append(entry)
        self.pages.append((page, index))
        self.end, self.size = page.end, self.size + page.size
        while len(self.pages) > (WINDOW_PAGES if self.size <= WINDOW_BYTES else 1):
            oldest, _ = self.pages.popleft()
            self.start, self.size = oldest.end, self.size - oldest.size

    def has_passed(self, at: Position) -> bool:
        return at.stream == self.start.stream and at.entry_id < self.start.entry_id

    def has_yet_to_reach(self, at: Position) -> bool:
        return at.stream == self.end.stream and at.entry_id > self.end.entry_id

    def take(self, reader: Reader) -> list[Entry] | None:
        """Advance a reader to its next entries, or else to the end. Return None if its position is not in here."""
        if reader.at.entry_id > self.end.entry_id:
            return None
        at, known, unread = reader.at, self.start, []
        for page, index in reversed(self.pages):
            if page.end.entry_id > at.entry_id:
                unread.append((page, index))
            if page.entries[0].entry_id <= at.entry_id:
                known = page.entries[at.entry_id - page.entries[0].entry_id].position
                break
        same_term = at.term == known.term or 0 in (at.term, known.term)
        if (at.entry_id, at.stream) != (known.entry_id, known.stream) or not same_term:
            return None
        for page, index in reversed(unread):
            reader.at, reader.shares_rows = page.end, True
            if entries := [entry for entry in index.get(comparable(reader.key), ()) if entry.entry_id > at.entry_id]:
                return entries
        return []
