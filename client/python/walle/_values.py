"""How values pass between Python and columns, where that differs from psycopg."""

import json
from typing import Any

import psycopg
from psycopg.abc import AdaptContext, Buffer
from psycopg.adapt import Loader
from psycopg.types.json import Json, Jsonb

BYTEA, JSON, JSONB = 17, 114, 3802


def encode(value: object, column_type: int | None) -> object:
    """Return a parameter that reads back as the value."""
    if column_type in (JSON, JSONB) and value is not None and not isinstance(value, Json | Jsonb):
        return json.dumps(value)
    return value.encode() if column_type == BYTEA and isinstance(value, str) else value


class TimeLoader(Loader):
    """Returns the text of a time that Python cannot represent, such as infinity. It would stop every reader."""

    def __init__(self, oid: int, context: AdaptContext | None = None) -> None:
        super().__init__(oid, context)
        standard = psycopg.adapters.get_loader(oid, self.format)
        assert standard
        self.standard = standard(oid, context)

    def load(self, data: Buffer) -> object:
        try:
            return self.standard.load(data)
        except (psycopg.DataError, OverflowError):
            return bytes(data).decode()


def keep_distant_times(conn: psycopg.Connection[Any]) -> None:
    for name in ("date", "time", "timetz", "timestamp", "timestamptz", "interval"):
        conn.adapters.register_loader(name, TimeLoader)
