"""Checks what only the Python package has: its values, arguments, threads and forks."""

import asyncio
import os
from concurrent.futures import ThreadPoolExecutor
from unittest import TestCase

import psycopg

import walle

raises, equal = TestCase().assertRaises, TestCase().assertEqual
client = walle.Client()
equal(client.query("SELECT current_setting('strict') AS strict"), [{"strict": "on"}])
client.query("""CREATE STREAM IF NOT EXISTS py (k text, doc jsonb, raw bytea, ids bigint[], at timestamptz,
    "5%%" int DEFAULT 7) WITH (writers = 'any', key = 'k')""")

docs: list[object] = [[], {"a": [1]}, "text", 1, None]
rows = [{"k": "a", "doc": doc, "raw": b"\0\xff", "ids": [2**63 - 1], "at": "infinity", "5%": 1} for doc in docs]
equal(client.publish("py", *rows, {"k": "b", "raw": "\\x41"}), (6, 1))
*found, last = (entry.row for entry in client.follow("py", wait=False))
equal(found, [{"version": version, **row} for version, row in enumerate(rows, 1)])
equal((last["5%"], last["raw"]), (7, b"\\x41"))

with raises(walle.Conflict) as caught:
    client.publish("py", {"k": "a", "version": 2})
equal(caught.exception.current_version, 5)
raises(ValueError, client.publish, "py")
raises(ValueError, client.publish, "py", {"k": "a"}, idempotent=True)
raises(ValueError, client.publish, "py", *[{"k": "a"}] * 65536)
raises(psycopg.DataError, client.publish, "py", {"k": "\0"})
raises(psycopg.errors.UndefinedColumn, client.publish, "py", {"typo": 1})
raises(ValueError, client.query, "INSERT INTO py VALUES ('a')")
raises(walle.Unavailable, client.query, "SELECT * FROM tail('py') LIMIT 1", timeout=0.2)
raises(TypeError, client.work, "py", asyncio.sleep)
raises(psycopg.OperationalError, walle.Client("dbname=missing").query, "SELECT 1")

[parent] = client.query("SELECT pg_backend_pid()")
if not os.fork():
    os._exit(client.query("SELECT pg_backend_pid()") == [parent])
equal(os.wait()[1], 0)

with ThreadPoolExecutor(40) as threads:
    receipts = threads.map(lambda _: client.publish("py", {"k": "c"}), range(200))
    equal({receipt.version for receipt in receipts}, set(range(1, 201)))
equal([entry.entry_id for entry in client.follow("py", walle.Position(6), wait=False)], list(range(7, 207)))
client.close()
raises(walle.Error, client.query, "SELECT 1")
