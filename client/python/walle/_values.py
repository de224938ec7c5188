"""How values pass between Python and columns, where that differs from psycopg."""

import json
import re
from decimal import Decimal
from typing import Any
from uuid import uuid4

import psycopg
from psycopg.abc import AdaptContext, Buffer
from psycopg.adapt import Loader
from psycopg.types.json import Json, Jsonb

BYTEA, INTERVAL, JSON, JSONB = 17, 1186, 114, 3802
JSON_ARRAY, JSONB_ARRAY = 199, 3807

# json.dumps cannot write a Decimal, so that passes through it as a string with this prefix.
MARK = str(uuid4())
MARKED = re.compile(f'"{MARK}([^"]+)"')


def mark_decimal(value: object) -> str:
    if not isinstance(value, Decimal):
        raise TypeError(f"Object of type {type(value).__name__} is not JSON serializable")
    return f"{MARK}{value}"


def parse_fraction(text: str) -> float | Decimal:
    """Return a float, unless that would be written back as another number."""
    near = float(text)
    return near if repr(near) == text or Decimal(repr(near)) == Decimal(text) else Decimal(text)


def encode(value: object, column_type: int | None) -> object:
    """Return a parameter that reads back as the value."""
    if column_type in (JSON, JSONB) and value is not None and not isinstance(value, Json | Jsonb):
        return MARKED.sub(r"\1", json.dumps(value, default=mark_decimal))
    if column_type in (JSON_ARRAY, JSONB_ARRAY) and isinstance(value, list):
        return [encode(element, JSON) for element in value]
    return value.encode() if column_type == BYTEA and isinstance(value, str) else value


class LenientLoader(Loader):
    """Passes on a value that Python cannot represent, which would otherwise stop every reader.

    A time such as infinity becomes text. JSON that is too deep becomes bytes, because text would pass for a string.
    """

    def __init__(self, oid: int, context: AdaptContext | None = None) -> None:
        super().__init__(oid, context)
        standard = psycopg.adapters.get_loader(oid, self.format)
        assert standard
        self.standard = standard(oid, context)

    def load(self, data: Buffer) -> object:
        if self.oid == INTERVAL and (b"mon" in bytes(data) or b"year" in bytes(data)):  # a timedelta has no months
            return bytes(data).decode()
        try:
            if self.oid in (JSON, JSONB):
                return json.loads(bytes(data), parse_float=parse_fraction)
            return self.standard.load(data)
        except (psycopg.DataError, ArithmeticError, RecursionError, ValueError):
            return bytes(data) if self.oid in (JSON, JSONB) else bytes(data).decode()


def load_leniently(conn: psycopg.Connection[Any]) -> None:
    for name in ("date", "time", "timetz", "timestamp", "timestamptz", "interval", "json", "jsonb"):
        conn.adapters.register_loader(name, LenientLoader)
