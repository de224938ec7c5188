"""Imitates walle.read() on a node of release 0.6 or earlier: check the position, read a page, and check again.

The reads are linearizable, so a node that is cut off from its peers fails them, and does not seem idle.
"""

import psycopg

from ._errors import Diverged, Temporary, Trimmed, is_trimmed, sqlstate
from ._reader import Page, Position, Reader, entry_of
from ._session import Session
from ._stream import Stream, describe, key_type, literal, quote

PAGE_ROWS = 512
VALUE_BYTES = 32  # besides its content

# The node finds the end of a page, since earlier pages say nothing about the size of the next entries.
MEASURE = """SELECT max(entry_id) AS last, coalesce(sum(size), 0) AS size
    FROM (SELECT *, sum(size) OVER (ORDER BY entry_id) AS total FROM ({sizes}) s) t WHERE total - size < {budget}"""


def read_older(session: Session, reader: Reader, max_bytes: int, wait: int) -> Page:
    try:
        return read_checked(session, reader, max_bytes, wait)
    except Trimmed as error:
        if reader.from_oldest:
            raise Temporary(error) from error
        raise
    except psycopg.Error as error:
        if sqlstate(error) == "42P01" and reader.at.stream:
            how = "was dropped or renamed, or the role has lost all rights on it"
            raise Diverged(f"stream {reader.name!r} {how}") from error
        if not is_trimmed(error) and sqlstate(error) not in ("42703", "42883"):
            raise
        session.close()  # it may be in a transaction
        raise Temporary(error) from error  # the next check tells whether the trim or the new columns matter


def read_checked(session: Session, reader: Reader, max_bytes: int, wait: int) -> Page:
    stream = describe(session, reader.name)
    at = Position(stream.first - 1) if reader.from_oldest else reader.at
    check(session, stream, at)
    at, key = at._replace(stream=stream.fingerprint), None
    if reader.key is not None:  # the cast neither cuts nor rounds, which would turn it into another key
        sql = f"SELECT %s::text::{key_type(session, stream, rounding=False)} AS key"
        key = session.query(sql, reader.parameter)[0]["key"]
    page = Page([], at, stream.tail, 0, stream.key, stream.types.get(stream.key or ""), key)
    if at.entry_id == stream.tail and wait:
        session.execute(
            f"BEGIN; SET LOCAL fetch_timeout = '{wait}s'; DECLARE arrival CURSOR FOR SELECT entry_id "
            f"FROM tail({literal(stream.name)}, {at.entry_id + 1:d}); FETCH 1 FROM arrival; COMMIT"
        )
        return read_checked(session, reader, max_bytes, 0)
    if at.entry_id == stream.tail or not max_bytes:
        return page
    try:
        page = fill(session, stream, page, max_bytes, PAGE_ROWS)
    except psycopg.errors.DataCorrupted:  # the entries before a lost one must arrive before its error
        page = fill(session, stream, page, max_bytes, 1)
    afterwards = describe(session, reader.name)
    check(session, afterwards, at)
    if afterwards.key != stream.key:
        raise Temporary("the key has just been renamed")
    return page


def check(session: Session, stream: Stream, at: Position) -> None:
    """Raise an error unless the stream continues the position."""
    if at.stream not in (0, stream.fingerprint):
        advice = "after an erasure, see docs/guide/erase.md for how to go on"
        raise Diverged(f"stream {stream.name!r} was recreated or restored ({advice})")
    if at.entry_id > stream.tail:
        raise Diverged(f"stream {stream.name!r} ends at entry {stream.tail}, before the position {at.entry_id}")
    if at.entry_id + 1 < stream.first:
        raise Trimmed(f"stream {stream.name!r} begins at entry {stream.first}, and entry {at.entry_id + 1} is needed")
    if at.term and at.entry_id >= stream.first and term_of(session, stream, at.entry_id) not in (0, at.term):
        raise Diverged(f"entry {at.entry_id} of stream {stream.name!r} has another term than the position")


def term_of(session: Session, stream: Stream, entry_id: int) -> int:
    """Return 0 if the stream lacks the entry."""
    rows = session.query(f"SELECT term FROM {quote(stream.name)} WHERE entry_id = %s", entry_id)
    return int(rows[0]["term"]) if rows else 0


def fill(session: Session, stream: Stream, empty: Page, max_bytes: int, limit: int) -> Page:
    """The last page of a key ends at the stream's tail, or a trim would overtake a quiet key."""
    source, key, tail_term = f"FROM {quote(stream.name)} WHERE entry_id BETWEEN {empty.end[0] + 1:d} AND %s", [], 0
    if stream.key and empty.key is not None:
        source, key = f"{source} AND {quote(stream.key)} = %s", [empty.key]
        tail_term = term_of(session, stream, stream.tail)  # before the read, so that a later check notices a recovery
    sizes = f"SELECT entry_id, {row_size(stream)} AS size {source} ORDER BY entry_id LIMIT {limit}"
    [found] = session.query(MEASURE.format(sizes=sizes, budget=max_bytes), stream.tail, *key)
    rows = session.query(f"SELECT * {source} ORDER BY entry_id", found["last"], *key) if found["last"] else []
    entries = [entry_of(row, stream.fingerprint) for row in rows]
    end = entries[-1].position if entries else empty.end
    if tail_term and len(entries) < limit and found["size"] < max_bytes:
        end = Position(stream.tail, tail_term, stream.fingerprint)
    return empty._replace(entries=entries, end=end, size=found["size"])


def row_size(stream: Stream) -> str:
    """Return an expression for the memory that a row takes."""
    columns = [quote(column) for column in stream.unbounded]
    if len(columns) > 100:  # this is slower, but the node limits the length of a sum
        columns = [f"ROW({', '.join(columns)})::text"]
    sizes = [f"coalesce(pg_column_size({column}), 0)" for column in columns]
    return " + ".join([str(VALUE_BYTES * len(stream.types)), *sizes])
