"""Reads a stream page by page, so the node keeps nothing for a slow reader, and each page has the present columns."""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import datetime
from typing import Any, NamedTuple, Self

import psycopg
from psycopg.rows import DictRow

from ._errors import Diverged, Error, Temporary, Trimmed, is_trimmed, sqlstate
from ._lease import now
from ._session import Session
from ._stream import Stream, describe, key_type, quote
from ._values import encode

PAGE_ROWS = 1024
PAGE_BYTES = 1 << 20  # a page ends with the row that reaches this size
VALUE_BYTES = 80  # about what Python needs for a value, besides its content

# The node finds the end of a page, since earlier pages say nothing about the size of the next entries.
MEASURE = """SELECT max(entry_id) AS last, coalesce(sum(size), 0) AS size
    FROM (SELECT *, sum(size) OVER (ORDER BY entry_id) AS total FROM ({sizes}) s) t WHERE total - size < {budget}"""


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
    """All that a reader wants of the entries after one position, and up to another."""

    after: Position
    end: Position
    entries: list[Entry]
    size: int = 0  # in bytes, roughly


class Reader:
    """A position in a stream, which any session can advance. One thread uses it at a time.

    The reads are linearizable, so a node that is cut off from its peers fails them, and does not seem idle.
    """

    def __init__(self, name: str, after: Position | None, key: object = None) -> None:
        self.name, self.key = name, key
        self.at = after or Position(0)
        self.from_oldest = after is None
        self.stream: Stream | None = None  # at the last check; None if another is needed before a read
        self.first_tail: int | None = None  # at the first check
        self.limit = 8

    def has_history(self) -> bool:
        """Report whether the reader has passed all entries that were acknowledged when it began."""
        return self.first_tail is not None and self.at.entry_id >= self.first_tail

    def at_tail(self) -> bool:
        return self.stream is not None and self.at.entry_id == self.stream.tail

    def advance(self, to: Position) -> None:
        if to.entry_id > self.at.entry_id:
            self.at, self.from_oldest = to, False

    def fetch(self, session: Session, wait: int = 0) -> Page | None:
        """Read a page for confirm, if there is one. At the tail, wait so many seconds for an entry."""
        with self.using(session):
            if self.stream and (not self.at_tail() or (wait and self.await_entry(session, wait))):
                return self.read(session, self.stream)
        return None

    def confirm(self, session: Session, page: Page | None) -> Page:
        """Check the position, and advance over the page. The result is empty if the page does not count.

        The check comes after the read, so that it covers a recovery or a rename just before that.
        """
        with self.using(session):
            before, stream = self.stream, self.check(session)
        if not before or not page or page.after != self.at or before.key != stream.key:
            return Page(self.at, self.at, [])
        self.advance(page.end)
        return page

    @contextmanager
    def using(self, session: Session) -> Iterator[None]:
        """Open the session, and translate its errors."""
        session.open()
        try:
            yield
        except psycopg.Error as error:
            if sqlstate(error) == "42P01" and self.at.stream:
                raise Diverged(f"stream {self.name!r} was dropped or renamed") from error
            columns_changed = self.stream and sqlstate(error) in ("42703", "42883")
            if not is_trimmed(error) and not columns_changed:
                raise
            session.close()
            self.stream = None  # the check tells whether an entry that is needed has gone
            raise Temporary(error) from error

    def await_entry(self, session: Session, seconds: int) -> bool:
        literal = quote(self.name).replace("'", "''")
        cursor = session.execute(
            f"BEGIN; SET LOCAL fetch_timeout = '{seconds}s'; DECLARE arrival CURSOR FOR "
            f"SELECT entry_id FROM tail('{literal}', {self.at.entry_id + 1:d}); FETCH 1 FROM arrival; COMMIT"
        )
        while not cursor.description and cursor.nextset():
            pass
        return bool(cursor.fetchall())

    def read(self, session: Session, stream: Stream) -> Page:
        """Pages grow while they are quick, and are small again after a failure."""
        began, limit, self.limit = now(), self.limit, 1
        read = self.read_all if self.key is None else self.read_key
        try:
            page = read(session, stream, limit)
        except psycopg.errors.DataCorrupted:  # the entries before a lost one must arrive before its error
            page = read(session, stream, 1)
        wanted = len(page.entries) if page.size >= PAGE_BYTES else 4 * len(page.entries) + 16
        self.limit = min(PAGE_ROWS, wanted) if now() - began < 0.5 else max(1, limit // 2)
        return page

    def read_all(self, session: Session, stream: Stream, limit: int) -> Page:
        page = self.select(session, stream, self.at.entry_id + limit, limit)
        complete = len(page.entries) == page.end.entry_id - self.at.entry_id
        return page if complete else Page(self.at, self.at, [])

    def read_key(self, session: Session, stream: Stream, limit: int) -> Page:
        """The last page of a key ends at the stream's tail, or a trim would overtake a quiet key."""
        if stream.tail < self.at.entry_id:
            return Page(self.at, self.at, [])
        term = self.term_of(session, stream.tail)  # before the read, so that the next check notices a recovery
        page = self.select(session, stream, stream.tail, limit)
        is_last = len(page.entries) < limit and page.size < PAGE_BYTES
        return page._replace(end=Position(stream.tail, term, self.at.stream)) if is_last and term else page

    def select(self, session: Session, stream: Stream, last: int, limit: int) -> Page:
        source, key = f"FROM {quote(self.name)} WHERE entry_id BETWEEN {self.at.entry_id + 1:d} AND %s", []
        if stream.key and self.key is not None:
            source, key = f"{source} AND {quote(stream.key)} = %s", [self.key]
        sizes = f"SELECT entry_id, {row_size(stream)} AS size {source} ORDER BY entry_id LIMIT {limit}"
        [found] = session.query(MEASURE.format(sizes=sizes, budget=PAGE_BYTES), last, *key)
        rows = session.query(f"SELECT * {source} ORDER BY entry_id", found["last"], *key) if found["last"] else []
        entries = [entry_of(row, self.at.stream) for row in rows]
        return Page(self.at, entries[-1].position if entries else self.at, entries, found["size"])

    def term_of(self, session: Session, entry_id: int) -> int:
        """Return 0 if the stream lacks the entry."""
        rows = session.query(f"SELECT term FROM {quote(self.name)} WHERE entry_id = %s", entry_id)
        return int(rows[0]["term"]) if rows else 0

    def check(self, session: Session) -> Stream:
        """Raise an error unless the stream continues the position."""
        stream = describe(session, self.name)
        entry_id = stream.first - 1 if self.from_oldest else self.at.entry_id
        if self.at.stream not in (0, stream.fingerprint):
            advice = "after an erasure, see docs/guide/erase.md for how to go on"
            raise Diverged(f"stream {self.name!r} was recreated or restored ({advice})")
        if entry_id > stream.tail:
            raise Diverged(f"stream {self.name!r} ends at entry {stream.tail}, before the position {entry_id}")
        if entry_id + 1 < stream.first:
            raise Trimmed(f"stream {self.name!r} begins at entry {stream.first}, and entry {entry_id + 1} is needed")
        if self.at.term and entry_id >= stream.first and self.term_of(session, entry_id) not in (0, self.at.term):
            raise Diverged(f"entry {entry_id} of stream {self.name!r} has another term than the position")
        if self.first_tail is None:
            self.key, self.first_tail = self.convert_key(session, stream), stream.tail
        self.at, self.stream = Position(entry_id, self.at.term, stream.fingerprint), stream
        return stream

    def convert_key(self, session: Session, stream: Stream) -> object:
        """Return the key as rows have it. The cast neither cuts nor rounds, which would turn it into another key."""
        if self.key is None:
            return None
        if not stream.key:
            raise Error(f"stream {self.name!r} has no key: follow all entries, or create it WITH (key = 'column')")
        sql = f"SELECT %s::text::{key_type(session, stream, rounding=False)} AS key"
        return session.query(sql, encode(self.key, stream.types[stream.key]))[0]["key"]


def row_size(stream: Stream) -> str:
    """Return an expression for the memory that a row takes."""
    columns = [quote(column) for column in stream.unbounded]
    if len(columns) > 100:  # this is slower, but the node limits the length of a sum
        columns = [f"ROW({', '.join(columns)})::text"]
    sizes = [f"coalesce(pg_column_size({column}), 0)" for column in columns]
    return " + ".join([str(VALUE_BYTES * len(stream.types)), *sizes])
