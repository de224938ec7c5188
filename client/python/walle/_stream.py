from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from ._errors import Temporary
from ._session import Session
from ._values import check_meaning, encode

Row = Mapping[str, object]

MAX_PARAMETERS = 65535

# The fingerprint is that of the Go client, so programs can exchange their positions.
FINGERPRINT = "((extract(epoch FROM created_at) - 946684800) * 1000000)::bigint # (stream_id::bigint << 32)"
DESCRIBE = f"""SELECT name, stream_id AS id, tail_entry_id AS tail, key,
    writers = 'any' AS shared, key_constraint IS NOT NULL AS unique, {FINGERPRINT} AS fingerprint
    FROM walle.streams WHERE name = %s"""


def quote(name: str) -> str:
    if not name or "\0" in name:
        raise ValueError(f"{name!r} is not a valid name")
    return '"' + name.replace('"', '""').replace("%", "%%") + '"'


def literal(name: str) -> str:
    """Return a stream's name as the argument of a function."""
    return "'" + quote(name).replace("'", "''") + "'"


def check_rows(rows: Sequence[object]) -> None:
    if not all(isinstance(row, Mapping) for row in rows):
        raise TypeError("a row is a dict of columns and values; pass a list of them as *rows")


@dataclass(frozen=True)
class Stream:
    """The stream that a name has meant at one moment."""

    name: str
    id: int
    fingerprint: int  # unlike the id, it does not repeat in other clusters
    tail: int
    key: str | None
    shared: bool
    unique: bool
    types: dict[str, int]  # of the columns
    modifiers: dict[str, int]  # their lengths and precisions, as PostgreSQL encodes them

    def knows(self, rows: Sequence[Row]) -> bool:
        return all(column in self.types for row in rows for column in row)

    def insert(self, rows: Sequence[Row]) -> tuple[str, list[object]]:
        """Return an INSERT and its parameters. A column that a row leaves out gets its default."""
        columns = dict.fromkeys(column for row in rows for column in row)
        params = [encode(row[c], self.types.get(c)) for row in rows for c in columns if c in row]
        if not 0 < len(params) <= MAX_PARAMETERS:
            raise ValueError(f"an append needs from 1 to {MAX_PARAMETERS} values, not {len(params)}")
        for row in rows:
            for column, value in row.items():
                check_meaning(value, self.types.get(column), column)
        values = "), (".join(", ".join("%s" if c in row else "DEFAULT" for c in columns) for row in rows)
        return f"INSERT INTO {quote(self.name)} ({', '.join(map(quote, columns))}) VALUES ({values})", params


def describe(session: Session, name: str) -> Stream:
    cursor = session.execute(f"SELECT * FROM {quote(name)} WHERE entry_id < 0")
    columns, result = cursor.description or [], cursor.pgresult
    assert result
    for row in session.query(DESCRIBE, name):
        return Stream(
            **row,
            types={column.name: column.type_code for column in columns},
            modifiers={column.name: result.fmod(i) for i, column in enumerate(columns)},
        )
    raise Temporary(f"{name!r} is not listed in walle.streams")


def keeps_name(session: Session, stream: Stream) -> bool:
    """Report whether the stream still has its name, as far as the node knows without asking others."""
    session.execute("SET read_consistency = 'local'")
    try:
        sql = f"SELECT name FROM walle.streams WHERE name = %s AND {FINGERPRINT} = %s"
        return bool(session.query(sql, stream.name, stream.fingerprint))
    finally:
        if session.conn:
            session.execute("SET read_consistency = 'linearizable'")


def key_type(session: Session, stream: Stream) -> str:
    """Return the key's type for a cast, with the column's length or precision."""
    if stream.key not in stream.types:
        raise Temporary("the key has just been renamed")
    modifier = stream.modifiers[stream.key]
    return str(session.query(f"SELECT format_type({stream.types[stream.key]}, {modifier}) AS name")[0]["name"])
