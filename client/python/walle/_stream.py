from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from ._errors import Temporary
from ._session import Session
from ._values import encode

Row = Mapping[str, object]

MAX_PARAMETERS = 65535

# The fingerprint is that of the Go client, so programs can exchange their positions.
DESCRIBE = """SELECT name, stream_id AS id, first_entry_id AS first, tail_entry_id AS tail, key,
    writers = 'any' AS shared, key_constraint IS NOT NULL AS unique,
    ((extract(epoch FROM created_at) - 946684800) * 1000000)::bigint # (stream_id::bigint << 32) AS fingerprint
    FROM walle.streams WHERE name = %s"""


def quote(name: str) -> str:
    if not name or "\0" in name:
        raise ValueError(f"{name!r} is not a valid name")
    return '"' + name.replace('"', '""').replace("%", "%%") + '"'


def check_rows(rows: Sequence[object]) -> None:
    if not all(isinstance(row, Mapping) for row in rows):
        raise TypeError("a row is a dict of columns and values; pass a list of them as *rows")


@dataclass(frozen=True)
class Stream:
    """The stream that a name has meant at one moment."""

    name: str
    id: int
    fingerprint: int  # unlike the id, it does not repeat in other clusters
    first: int
    tail: int
    key: str | None
    shared: bool
    unique: bool
    types: dict[str, int]  # of the columns

    def knows(self, rows: Sequence[Row]) -> bool:
        return all(column in self.types for row in rows for column in row)

    def insert(self, rows: Sequence[Row]) -> tuple[str, list[object]]:
        """Return an INSERT and its parameters. A column that a row leaves out gets its default."""
        columns = dict.fromkeys(column for row in rows for column in row)
        params = [encode(row[c], self.types.get(c)) for row in rows for c in columns if c in row]
        if not 0 < len(params) <= MAX_PARAMETERS:
            raise ValueError(f"an append needs from 1 to {MAX_PARAMETERS} values, not {len(params)}")
        values = "), (".join(", ".join("%s" if c in row else "DEFAULT" for c in columns) for row in rows)
        return f"INSERT INTO {quote(self.name)} ({', '.join(map(quote, columns))}) VALUES ({values})", params


def describe(session: Session, name: str) -> Stream:
    columns = session.execute(f"SELECT * FROM {quote(name)} WHERE entry_id < 0").description or []
    for row in session.query(DESCRIBE, name):
        return Stream(**row, types={column.name: column.type_code for column in columns})
    raise Temporary(f"{name!r} is not listed in walle.streams")
