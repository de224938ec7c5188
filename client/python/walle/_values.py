"""How values pass between Python and columns, where that differs from psycopg."""

import json
import re
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from typing import Any
from uuid import uuid4

import psycopg
from psycopg.abc import AdaptContext, Buffer
from psycopg.adapt import Loader
from psycopg.pq import Format
from psycopg.types.json import Json, Jsonb

BYTEA, INTERVAL, JSON, JSONB = 17, 1186, 114, 3802
BYTEA_ARRAY, JSON_ARRAY, JSONB_ARRAY = 1001, 199, 3807
TIMES_WITH_ZONE = (1184, 1185)  # timestamptz, and its array
TEXTS = (25, 1043, 1042, 19, 1009, 1015, 1014, 1003)  # text, varchar, char and name, and their arrays

# psycopg loads the same value from the binary form of these types as from their text, or fails. It does not for real,
# whose 0.1 would become 0.10000000149, or for interval, whose months would become days.
ALIKE = """bool int2 int4 int8 float8 numeric text varchar bpchar name bytea uuid json jsonb
    date time timestamp timestamptz"""
BINARY_TYPES = {psycopg.adapters.types.get_oid(name + array) for name in ALIKE.split() for array in ("", "[]")}

# json.dumps cannot write a Decimal, so that passes through it as a string with this prefix.
MARK = str(uuid4())
MARKED = re.compile(f'"{MARK}([^"]+)"')
CONVERTED_KEY = re.compile(r'"([-+.e\d]+|true|false|null|NaN|-?Infinity)":')  # perhaps it was not a str


def mark_decimal(value: object) -> str:
    if not isinstance(value, Decimal):
        raise TypeError(f"Object of type {type(value).__name__} is not JSON serializable")
    return f"{MARK}{value}"


def parse_fraction(text: str) -> float | Decimal:
    """Return a float, unless that would be written back as another number."""
    near = float(text)
    return near if repr(near) == text or Decimal(repr(near)) == Decimal(text) else Decimal(text)


def refuse_equal_names(members: list[tuple[str, object]]) -> None:
    if len(dict(members)) < len(members):
        raise ValueError("two keys of a dict have the same name in JSON, like 1 and '1', so a value would be lost")


# With an option, json.dumps and json.loads would make one of these for each value.
ENCODER, DECODER = json.JSONEncoder(default=mark_decimal), json.JSONDecoder(parse_float=parse_fraction)


def to_json(value: object) -> str:
    text = ENCODER.encode(value)
    if CONVERTED_KEY.search(text):
        json.loads(text, object_pairs_hook=refuse_equal_names)
    return MARKED.sub(r"\1", text) if MARK in text else text


def encode(value: object, column_type: int | None) -> object:
    """Return a parameter that reads back as the value."""
    if column_type in (JSON, JSONB) and value is not None and not isinstance(value, Json | Jsonb):
        return to_json(value)
    if column_type == BYTEA and isinstance(value, dict | list | tuple):
        return to_json(value).encode()
    if column_type == BYTEA and isinstance(value, str):
        return value.encode()
    if isinstance(value, memoryview):  # psycopg may take the number of its items for that of its bytes
        return value.tobytes()
    return encode_array(value, column_type) if isinstance(value, list) else value


def encode_array(array: list[object], column_type: int | None) -> list[object]:
    if column_type in (JSON_ARRAY, JSONB_ARRAY):
        return [encode(element, JSON) for element in array]
    if len({element.tzinfo is None for element in elements(array) if isinstance(element, datetime | time)}) > 1:
        raise ValueError("a list has times with and without a zone, and psycopg would drop the zones")
    if any(isinstance(element, str) for element in elements(array)):
        array = [times_as_text(part) for part in array]
    element_type = BYTEA if column_type == BYTEA_ARRAY else None
    return [encode(part, column_type if isinstance(part, list) else element_type) for part in array]


def times_as_text(value: object) -> object:
    """A reader gets a time such as infinity as text, and psycopg refuses a list that mixes texts with times."""
    if isinstance(value, list):
        return [times_as_text(part) for part in value]
    if isinstance(value, timedelta):
        return f"{value.days} days +{value.seconds}.{value.microseconds:06} seconds"
    return value.isoformat() if isinstance(value, date | time) else value


def check_meaning(value: object, column_type: int | None, column: str) -> None:
    """Refuse a value that the column's cast would turn into another."""
    if column_type in TIMES_WITH_ZONE and any(map(lacks_zone, elements(value))):
        raise ValueError(f"a datetime for column {column!r} has no time zone: give it one, as in datetime.now(UTC)")
    if column_type in TEXTS and any(isinstance(each, bytes | bytearray | memoryview) for each in elements(value)):
        raise TypeError(f"column {column!r} would store bytes as hexadecimal digits: decode them first")


def lacks_zone(value: object) -> bool:
    return isinstance(value, datetime) and value.utcoffset() is None


def elements(value: object) -> list[object]:
    """Flatten an array, without its nulls."""
    if isinstance(value, list):
        return [element for part in value for element in elements(part)]
    return [] if value is None else [value]


def comparable(key: object) -> object:
    """Return a value that equals another where the node finds the keys equal."""
    if isinstance(key, datetime) and key.tzinfo:  # Python confuses the two hours at the end of summer time
        return key - datetime.min.replace(tzinfo=UTC)
    return "NaN" if isinstance(key, Decimal) and key.is_nan() else key


def copy_row(row: dict[str, Any]) -> dict[str, Any]:
    """Copy the lists and dicts of a row that followers share. deepcopy is slow, and fails on deeply nested JSON."""
    row = row.copy()
    shallow: list[Any] = [row]
    while shallow:
        container = shallow.pop()
        for place, value in container.items() if isinstance(container, dict) else enumerate(container):
            if isinstance(value, (dict, list)):
                container[place] = value.copy()
                shallow.append(container[place])
    return row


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
                return DECODER.decode(bytes(data).decode())
            return self.standard.load(data)
        except (psycopg.DataError, ArithmeticError, RecursionError, ValueError):
            return bytes(data) if self.oid in (JSON, JSONB) else bytes(data).decode()


class BinaryJSONLoader(LenientLoader):
    """The binary form of JSON is its text. That of jsonb begins with a version."""

    format = Format.BINARY

    def load(self, data: Buffer) -> object:
        return super().load(data[1:] if self.oid == JSONB else data)


def load_leniently(conn: psycopg.Connection[Any]) -> None:
    for name in ("date", "time", "timetz", "timestamp", "timestamptz", "interval", "json", "jsonb"):
        conn.adapters.register_loader(name, LenientLoader)
    for name in ("json", "jsonb"):
        conn.adapters.register_loader(name, BinaryJSONLoader)
