import re
from collections.abc import Sequence
from typing import NamedTuple

import psycopg

from ._errors import Conflict, Error, Temporary, UnknownOutcome, leaves_doubt, sqlstate
from ._session import Session
from ._stream import Row, Stream, describe, key_type, quote
from ._values import encode


class Receipt(NamedTuple):
    """Where the last row of a publish is. The version is None if the stream has no key."""

    entry_id: int
    version: int | None = None


def can_repeat(stream: Stream, rows: Sequence[Row]) -> bool:
    """Report whether the stream would recognize all rows if they came again."""
    return stream.unique or (stream.key is not None and all(row.get("version") for row in rows))


class Publication:
    """One call of publish, across its attempts.

    The first attempt is a plain INSERT, so of two programs that publish equal rows with one version, only one succeeds.
    Only an attempt after an unknown outcome has ON CONFLICT, and it goes to the same stream, whichever has the name.
    """

    def __init__(self, session: Session, known: dict[str, Stream], name: str, idempotent: bool) -> None:
        self.session, self.known, self.name, self.idempotent = session, known, name, idempotent
        self.doubt: Stream | None = None  # the stream that may have the rows

    def run(self, rows: Sequence[Row]) -> Receipt:
        try:
            return self.session.retry(lambda: self.attempt(rows))
        except Exception as error:
            facts = (error.diag.datatype_name if isinstance(error, psycopg.Error) else None) or ""
            # A version that is taken stays so, but a hole may be filled before the earlier attempt arrives.
            if (self.doubt and sqlstate(error) != "23505") or "compared=false" in facts:
                raise UnknownOutcome(f"the rows may be in {self.name!r}: {error}") from error
            if version := re.search(r"current_version=(\d+)", facts):
                conflict = Conflict(str(error))
                conflict.current_version = int(version[1])
                raise conflict from error
            raise

    def attempt(self, rows: Sequence[Row]) -> Receipt:
        stream = self.target(rows)
        if stream.unique:  # with a version, ON CONFLICT compares the values too
            rows = [{"version": 1, **row} for row in rows]
        repeatable = can_repeat(stream, rows)
        if self.doubt and not repeatable:
            raise Error("the table now declares a column version, so they cannot be sent again")
        if self.idempotent and not repeatable:
            raise ValueError("idempotent needs a stream with a unique key, or a version in each row")
        sql, params = stream.insert(rows)
        sql += " ON CONFLICT DO NOTHING" if self.doubt or self.idempotent else ""
        try:
            added = self.session.query(f"{sql} RETURNING entry_id{', version' if stream.key else ''}", *params)
        except (Temporary, psycopg.Error) as error:
            self.known.pop(self.name, None)
            if leaves_doubt(error):
                self.doubt = stream
                if not repeatable:
                    raise Error(f"without a unique key or versions they cannot be sent again: {error}") from error
            raise
        if len(added) == len(rows):
            return Receipt(**added[-1])
        self.doubt = stream
        return self.find(stream, rows[-1])

    def target(self, rows: Sequence[Row]) -> Stream:
        """Look the stream up, and tie the session to it."""
        self.session.open()
        stream = self.known.get(self.name)
        if not stream or not stream.knows(rows) or (self.idempotent and not can_repeat(stream, rows)):
            stream = self.look_up()
        if self.doubt and self.doubt.fingerprint != stream.fingerprint:
            raise Error("the name has passed to another stream")
        if self.session.stream_id != stream.id:
            self.session.query(f"SET shared_stream_id = '{stream.id}'")
            self.session.stream_id = stream.id
        return stream

    def look_up(self) -> Stream:
        stream = describe(self.session, self.name)
        if not stream.shared:
            raise Error(f"stream {self.name!r} is not shared: use lead, or create it WITH (writers = 'any')")
        self.known[self.name] = stream
        return stream

    def find(self, stream: Stream, row: Row) -> Receipt:
        """Get the receipt of a row that the node has skipped."""
        assert stream.key
        stored = f"%s::{key_type(self.session, stream)}"  # what the INSERT has made of the key
        condition = f"{quote(stream.key)} = {stored} AND version = %s::bigint"
        sql = f"SELECT entry_id, version FROM {quote(self.name)} WHERE {condition}"
        found = self.session.query(sql, encode(row.get(stream.key), stream.types.get(stream.key)), row["version"])
        if not found or self.look_up().fingerprint != stream.fingerprint:
            raise Error("the entry of an earlier attempt cannot be found")
        return Receipt(**found[0])
