"""Every kind of value in every type of column is stored as the column's own cast has it, or is refused."""

from array import array
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from enum import Enum, IntEnum, StrEnum
from fractions import Fraction
from io import BytesIO
from uuid import UUID

import psycopg
from psycopg.types.json import Jsonb
from scene import Scene, node

TYPES = """bool int2 int4 int8 float4 float8 numeric numeric(10,2) text varchar(3) char(3) name oid bytea date time
    timestamp timestamptz timestamptz(3) interval uuid json jsonb jsonpath
    text[] int8[] numeric[] bytea[] timestamptz[] jsonb[]"""
NAIVE = datetime.fromisoformat("2030-01-02 03:04:05.678901")
AWARE = NAIVE.replace(tzinfo=timezone(timedelta(hours=2)))
NO_TEXT = dict.fromkeys(["text", "varchar(3)", "char(3)", "name", "text[]"])

# A value; the same in SQL; the same in JSON; and the SQL for particular columns. None means that it is refused.
VALUES = [
    (None, "NULL", None, {"json": "NULL", "jsonb": "NULL"}),
    (True, "true", "true", {}),
    (-40000, "-40000", "-40000", {}),
    (2**63 - 1, "9223372036854775807", "9223372036854775807", {}),
    (10**21 + 1, "1000000000000000000001", "1000000000000000000001", {}),
    (0.1 + 0.2, "'0.30000000000000004'::float8", "0.30000000000000004", {}),
    (float("nan"), "'NaN'::float8", None, {}),
    (float("-inf"), "'-Infinity'::float8", None, {}),
    (Decimal("1.005000000000000000001"), "1.005000000000000000001", "1.005000000000000000001", {}),
    ("", "''", '""', {}),
    ("12", "'12'", '"12"', {}),
    ("é%s", "'é%s'", r'"\u00e9%s"', {}),
    (r"\x41", r"'\x41'", r'"\\x41"', {"bytea": r"'\\x41'"}),
    ("a\0", None, r'"a\u0000"', {"bytea": r"'\x6100'"}),
    ("\ud800", None, r'"\ud800"', {}),
    (b"\0\xff", r"'\x00ff'::bytea", None, NO_TEXT),
    (bytearray(b"a"), "'a'::bytea", None, NO_TEXT),
    (memoryview(array("h", [0x101, 0x202])), r"'\x01010202'::bytea", None, NO_TEXT),
    (memoryview(b"abcd")[::2], "'ac'::bytea", None, NO_TEXT),
    (date.min, "'0001-01-01'::date", None, {}),
    (time.max, "'23:59:59.999999'::time", None, {}),
    (time(1, tzinfo=UTC), None, None, {}),
    (NAIVE, "'2030-01-02 03:04:05.678901'::timestamp", None, {"timestamptz": None, "timestamptz(3)": None}),
    (AWARE, "'2030-01-02 01:04:05.678901Z'::timestamptz", None, {}),
    (timedelta(days=-1, microseconds=1), "'-1 day +1 microsecond'::interval", None, {}),
    (UUID(int=1), "'00000000-0000-0000-0000-000000000001'::uuid", None, {}),
    (Enum("Color", ["RED"]).RED, "'RED'", None, {}),
    (StrEnum("Color", ["RED"]).RED, "'red'", '"red"', {}),
    (IntEnum("Color", ["RED"]).RED, "1", "1", {}),
    ({"a": [1], 2: None}, None, '{"a": [1], "2": null}', {"bytea": """'{"a": [1], "2": null}'"""}),
    ({"a": {1: "x", "1": "y"}}, None, None, {}),
    ({"a": b"x"}, None, None, {}),
    (Jsonb({"a": 1}), """'{"a": 1}'::jsonb""", '{"a": 1}', {}),
    ((1, 2), "'(1,2)'", "[1, 2]", {"bytea": "'[1, 2]'"}),
    ([], "'{}'", "[]", {"bytea": "'[]'"}),
    ([1, None], "ARRAY[1, NULL]", "[1, null]", {"bytea": "'[1, null]'", "jsonb[]": "'{1,NULL}'"}),
    ([[1], [2]], "ARRAY[[1], [2]]", "[[1], [2]]", {"bytea": "'[[1], [2]]'", "jsonb[]": "'{[1],[2]}'"}),
    ([1, 2.5], None, "[1, 2.5]", {"bytea": "'[1, 2.5]'", "jsonb[]": "'{1,2.5}'"}),
    (
        [r"\x41"],
        r"""'{"\\x41"}'""",
        r'["\\x41"]',
        {
            "bytea": r"""'["\\\\x41"]'""",
            "bytea[]": r"ARRAY['\\x41'::bytea]",
            "jsonb[]": r"ARRAY[to_jsonb(text '\x41')]",
        },
    ),
    ([b"\0"], r"ARRAY['\x00'::bytea]", None, NO_TEXT),
    ([AWARE], "ARRAY['2030-01-02 01:04:05.678901Z'::timestamptz]", None, {}),
    *(
        (value, None, None, {})
        for value in ([AWARE, NAIVE], {1}, range(2), iter([1]), 1j, Fraction(1, 3), BytesIO(b"a"))
    ),
]


class Values(Scene):
    def test_each_value_in_each_type(self):
        self.create(", ".join(f'"{column}" {column}' for column in TYPES.split()))
        self.conn = self.enterContext(psycopg.connect(node.url, autocommit=True))
        expected = []
        for value, literal, json, particular in VALUES:
            literals = {"json": json and f"'{json}'", "jsonb": json and f"'{json}'", **particular}
            accepted = {}
            for column in TYPES.split():
                if self.fits(column, sql := literals.get(column, literal)):
                    accepted[column] = sql
                    continue
                refusals = (psycopg.Error, TypeError, ValueError)
                with self.subTest(value=ascii(value), column=column), self.assertRaises(refusals):
                    self.client.publish(self.name, {column: value})
            if accepted:
                receipt = self.client.publish(self.name, dict.fromkeys(accepted, value))
                self.insert(accepted)
                expected.append(receipt.entry_id)
        rows = {entry.entry_id: ascii(entry.row) for entry in self.client.follow(self.name, wait=False)}
        self.assertEqual(len(expected), 38)
        for entry_id in expected:
            self.assertEqual(rows[entry_id], rows[entry_id + 1])

    def insert(self, literals):
        columns = '", "'.join(literals)
        self.conn.execute(f'INSERT INTO {self.name} ("{columns}") VALUES ({", ".join(literals.values())})')

    def fits(self, column, literal):
        if literal is None:
            return False
        try:
            with self.conn.transaction(force_rollback=True):
                self.insert({column: literal})
        except psycopg.Error:
            return False
        return True

    def test_time_without_zone_is_refused(self):
        self.create("at timestamptz, many timestamptz[]", key="at")
        for column, value in {"at": NAIVE, "many": [NAIVE]}.items():
            with self.assertRaisesRegex(ValueError, f"column '{column}' has no time zone"):
                self.client.publish(self.name, {"at": AWARE, column: value})
        self.assertEqual(self.sql("TABLE @"), [])

    def test_key_that_would_mean_another(self):
        self.create("k text", key="k")
        self.client.publish(self.name, {"k": "a"})
        for key in None, b"a":
            with self.assertRaises(TypeError):
                next(self.client.follow(self.name, key=key, wait=False))
        self.assertEqual([entry.row["k"] for entry in self.client.follow(self.name, key="a", wait=False)], ["a"])

    def test_list_of_times_and_texts(self):
        self.create("days date[], spans interval[]")
        row = {"days": [[date.min], ["infinity"]], "spans": [timedelta(days=-1, microseconds=1), "1 mon", None]}
        self.client.publish(self.name, row)
        [entry] = self.client.follow(self.name, wait=False)
        self.assertEqual(entry.row, row)

    def test_repeated_key_with_cast(self):
        keys = {"text": 17, "varchar(40)": UUID(int=1), "numeric(10,2)": 1.005, "timestamptz(3)": AWARE, "date": NAIVE}
        for column, key in keys.items():
            self.create(f"k {column} PRIMARY KEY")
            for _ in range(2):
                self.assertEqual(self.client.publish(self.name, {"k": key}, idempotent=True), (1, 1))
            self.name += "x"

    def test_later_pages_equal_the_first(self):
        """The first page comes as text, and most later ones in binary."""
        literals = {
            "bool": ["true"],
            "int2": ["-7"],
            "int8": ["-9223372036854775808"],
            "float4": ["0.1"],
            "float8": ["0.1", "-0", "NaN", "5e-324"],
            "numeric": ["0", "0.00", "-1.50", "10000", "1e40", "1e-40", "12345678901234567890.0123456789012", "NaN"],
            "char(3)": ["é"],
            "name": ["a"],
            "bytea": ["", r"\x00ff"],
            "uuid": [str(UUID(int=1))],
            "json": ['{"a":  1.00000000000000000001}', "null"],
            "jsonb": ['"é"', "[" * 2000 + "]" * 2000, "1e400"],
            "date": ["0001-01-01", "infinity"],
            "time": ["23:59:59.999999", "24:00"],
            "timestamp": ["2030-01-02 03:04:05.678901", "0001-12-31 BC"],
            "timestamptz": ["1880-01-02 03:04:05.678901Z", "9999-12-31 23:59:59Z", "10000-01-01Z", "-infinity"],
            "interval": ["1 mon"],
            "text[]": ["{}", "{{a,NULL},{b,NULL}}", '{"NULL"}'],
            "jsonb[]": ["{1.00000000000000000001}"],
            "date[]": ["{2030-01-02,infinity}"],
        }
        for number, (column, texts) in enumerate(literals.items()):
            self.name = f"later_pages_{number}"
            self.create(f"v {column}")
            follower = self.client.follow(self.name)
            for text in texts:
                with self.subTest(column=column, text=text[:50]):
                    self.sql(f"INSERT INTO @ VALUES (NULL), ('{text}')")
                    next(follower), next(follower)
                    self.sql(f"INSERT INTO @ VALUES ('{text}')")
                    later = next(follower)
                    [first] = self.client.follow(self.name, (later.entry_id - 1,), wait=False)
                    self.assertEqual(ascii(later), ascii(first))
            follower.close()
