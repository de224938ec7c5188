from collections.abc import Iterator
from contextlib import closing, suppress
from dataclasses import dataclass
from datetime import datetime
from typing import Any, NamedTuple

import psycopg
from psycopg.rows import DictRow

from ._errors import Diverged, Temporary, Trimmed, Unavailable, is_trimmed, sqlstate
from ._lease import Predicate, now
from ._session import Session, retry
from ._stream import describe, quote

MAX_PAGE = 512


class Position(NamedTuple):
    """Names an entry. The term and the stream tell it from others with the same id; 0 matches any."""

    entry_id: int
    term: int = 0
    stream: int = 0


@dataclass(frozen=True)
class Entry:
    """A committed entry. Store its position with whatever you derive from it."""

    entry_id: int
    position: Position
    appended_at: datetime
    row: dict[str, Any]


class Follower:
    """Reads page by page, so the node keeps nothing for a slow reader, and each page has the present columns.

    The reads are linearizable, so a node that is cut off from its peers fails them, and does not seem idle.
    """

    def __init__(self, session: Session, name: str, after: Position | None) -> None:
        self.session, self.name = session, name
        self.at = after or Position(0)
        self.from_oldest = after is None
        self.tail: int | None = None  # at the last check
        self.limit = 1

    def run(self, wait: bool, stopping: Predicate) -> Iterator[Entry]:
        with closing(self.session), suppress(Unavailable):
            retry(self.page, stopping)
            end = float("inf") if wait else self.tail or 0
            while self.at.entry_id < end:
                for row in retry(self.page, stopping):
                    if stopping() or row["entry_id"] > end:
                        return
                    self.at, self.from_oldest = Position(row.pop("entry_id"), row.pop("term"), self.at.stream), False
                    yield Entry(self.at.entry_id, self.at, row.pop("appended_at"), row)

    def page(self) -> list[DictRow]:
        """Return the next rows, if any. The first call only checks the position."""
        self.session.open()
        try:
            rows = [] if self.tail is None else self.read()
            self.check()  # afterwards, so that it covers a recovery or a rename just before the read
        except psycopg.Error as error:
            if sqlstate(error) == "42P01" and self.at.stream:
                raise Diverged(f"stream {self.name!r} was dropped or renamed") from error
            if not is_trimmed(error):
                raise
            self.session.close()
            self.tail = None  # the check tells whether an entry that is needed has gone
            raise Temporary(error) from error
        return rows if rows and rows[0]["entry_id"] == self.at.entry_id + 1 else []

    def read(self) -> list[DictRow]:
        stream, last = quote(self.name), self.at.entry_id
        if last == self.tail:
            literal = stream.replace("'", "''")
            tail = f"SELECT entry_id FROM tail('{literal}', {last + 1:d})"
            self.session.execute(f"BEGIN; DECLARE arrival CURSOR FOR {tail}; FETCH 1 FROM arrival; COMMIT")
        # Pages grow while they are quick, and are small again after a failure: entries may have megabytes.
        began, limit, self.limit = now(), self.limit, 1
        sql = f"SELECT * FROM {stream} WHERE entry_id BETWEEN %s AND %s"
        try:
            rows = self.session.query(sql, last + 1, last + limit)
        except psycopg.errors.DataCorrupted:  # the entries before a lost one must arrive before its error
            rows = self.session.query(sql, last + 1, last + 1)
        self.limit = min(MAX_PAGE, 2 * len(rows) + 8) if now() - began < 0.5 else max(1, limit // 2)
        return rows

    def check(self) -> None:
        """Raise an error unless the stream continues the position."""
        stream = describe(self.session, self.name)
        entry_id = stream.first - 1 if self.from_oldest else self.at.entry_id
        if self.at.stream not in (0, stream.fingerprint):
            raise Diverged(f"stream {self.name!r} was recreated or restored")
        if entry_id > stream.tail:
            raise Diverged(f"stream {self.name!r} ends at entry {stream.tail}, before the position {entry_id}")
        if entry_id + 1 < stream.first:
            raise Trimmed(f"stream {self.name!r} begins at entry {stream.first}, and entry {entry_id + 1} is needed")
        if self.at.term and entry_id >= stream.first:
            sql = f"SELECT 1 FROM {quote(self.name)} WHERE entry_id = %s AND term <> %s"
            if self.session.query(sql, entry_id, self.at.term):
                raise Diverged(f"entry {entry_id} of stream {self.name!r} has another term than the position")
        self.at, self.tail = Position(entry_id, self.at.term, stream.fingerprint), stream.tail
