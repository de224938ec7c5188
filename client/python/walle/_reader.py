"""Positions, entries, and where a follower stands."""

import re
from dataclasses import dataclass
from datetime import datetime
from typing import Any, NamedTuple, Self

from psycopg.rows import DictRow


class Position(NamedTuple):
    """Names an entry. The term and the stream tell it from others with the same id; 0 matches any."""

    entry_id: int
    term: int = 0
    stream: int = 0

    def encode(self) -> str:
        """Return "entry:term:stream", for example as the id of a server-sent event."""
        return ":".join(map(str, self))

    @classmethod
    def decode(cls, text: str) -> Self:
        """Reverse encode, or raise ValueError."""
        match = re.fullmatch(r"(\d{1,19}):(\d{1,19}):(-?\d{1,19})", text, re.ASCII)
        if not match or not all(-(2**63) <= int(number) < 2**63 for number in match.groups()):
            raise ValueError(f"{text[:80]!r} is not a position")
        return cls(*map(int, match.groups()))


@dataclass(frozen=True)
class Entry:
    """A committed entry. Store its position with whatever you derive from it."""

    entry_id: int
    position: Position
    appended_at: datetime
    row: dict[str, Any]


def entry_of(row: DictRow, fingerprint: int) -> Entry:
    position = Position(row.pop("entry_id"), row.pop("term"), fingerprint)
    return Entry(position.entry_id, position, row.pop("appended_at"), row)


class Page(NamedTuple):
    """All that a reader wants of the entries after its position, and up to another."""

    entries: list[Entry]
    end: Position
    tail: int | None  # the stream's last entry, if a majority has confirmed it
    size: int  # in bytes, roughly
    types: dict[str, int]  # of the declared columns, in their order
    key_column: str | None
    key: object  # the reader's, as rows have it


class Reader:
    """A position in a stream, which any session can advance. One thread uses it at a time."""

    def __init__(self, name: str, after: Position | None, key: object = None, waits: bool = True) -> None:
        self.name, self.key, self.waits = name, key, waits
        self.at, self.from_oldest = after or Position(0), after is None
        self.parameter: object = None  # the key, encoded for its column
        self.types: dict[str, int] = {}  # the declared columns of the last page that was read for it
        self.needs_text = False  # it has met a value that psycopg cannot load in binary
        self.first_tail: int | None = None  # at the first page
        self.caught_up = False  # its last own page has reached the end of the stream
        self.shares_rows = False  # other readers have its last entries too

    def has_history(self) -> bool:
        """Report whether the reader has passed all entries that were acknowledged when it began."""
        return self.first_tail is not None and self.at.entry_id >= self.first_tail

    def advance(self, page: Page) -> None:
        self.at, self.key, self.from_oldest, self.shares_rows = page.end, page.key, False, False
        self.types, self.caught_up = page.types, page.end.entry_id == page.tail
        if self.first_tail is None:
            self.first_tail = page.tail
