"""Checks what only the Python package has: its values, arguments, threads and forks."""

import asyncio
import json
import logging
import os
import signal
from collections.abc import AsyncIterator
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from threading import Event, Timer
from unittest import TestCase

import psycopg

import walle

raises, equal = TestCase().assertRaises, TestCase().assertEqual
client = walle.Client()
equal(client.query("SELECT current_setting('strict') AS strict"), [{"strict": "on"}])
client.query("""CREATE STREAM IF NOT EXISTS py (k text, doc jsonb, raw bytea, ids bigint[], at timestamptz,
    "5%%" int DEFAULT 7) WITH (writers = 'any', key = 'k')""")

equal(
    client.query("SELECT 7 % 2 AS rest, 'a%' AS single, 'a%%' AS double", timeout=float("inf")),
    [{"rest": 1, "single": "a%", "double": "a%"}],
)
client.query("CREATE TABLE IF NOT EXISTS py_table (n int)")
equal(client.execute("SELECT current_setting('extra_float_digits') AS n", timeout=float("inf")).rows, [{"n": "1"}])

numbers = [2**64 - 1, 0.1, 1e-7, Decimal("-1234567890.0123456789"), Decimal("1e-400")]
docs: list[object] = [[], {"a": numbers}, "text", 1, None]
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
raises(ValueError, client.query, "SELECT 1; INSERT INTO py VALUES ('a')")
raises(ValueError, client.query, "WITH a AS (SELECT 1) INSERT INTO py VALUES ('a')")
equal(client.query("-- it's one\nWITH a AS (SELECT '; INSERT' AS t) SELECT * FROM a;"), [{"t": "; INSERT"}])
TestCase().assertRaisesRegex(TypeError, "a row is a dict", client.publish, "py", rows)
raises(walle.Unavailable, client.query, "SELECT * FROM tail('py') LIMIT 1", timeout=0.2)
raises(TypeError, client.work, "py", asyncio.sleep)
raises(psycopg.OperationalError, walle.Client("dbname=missing").query, "SELECT 1")

[parent] = client.query("SELECT pg_backend_pid()")
if not os.fork():
    os._exit(client.query("SELECT pg_backend_pid()") == [parent])
equal(os.wait()[1], 0)

equal(walle.stop_on_signals(), walle.stop_on_signals())
if not (child := os.fork()):
    os._exit(Event().wait(60))
os.kill(child, signal.SIGTERM)
equal(os.wait()[1], signal.SIGTERM)
equal(client.query("SELECT '1 mon'::interval AS a, '{1 year}'::interval[] AS b"), [{"a": "1 mon", "b": ["1 year"]}])

with ThreadPoolExecutor(40) as threads:
    receipts = threads.map(lambda _: client.publish("py", {"k": "c"}), range(200))
    equal({receipt.version for receipt in receipts}, set(range(1, 201)))
equal([entry.entry_id for entry in client.follow("py", walle.Position(6), wait=False)], list(range(7, 207)))
saved = json.loads(json.dumps(next(client.follow("py")).position))
equal(next(client.follow("py", saved)).entry_id, 2)

client.query("CREATE STREAM IF NOT EXISTS py_led (docs jsonb[])")
client.lead("py_led", lambda claim: claim.append({"docs": ["1", *docs]}))
equal(next(client.follow("py_led")).row, {"docs": ["1", *docs]})
raises(TypeError, client.lead, "py_led", lambda _: (row for row in rows))


def query_until_signal(_: walle.Claim) -> None:
    Timer(0.1, os.kill, (os.getpid(), signal.SIGTERM)).start()
    client.query("SELECT * FROM tail('py') LIMIT 1", timeout=3600, stop=walle.stop_on_signals())


client.lead("py_led", query_until_signal, stop=walle.stop_on_signals())


class Unreadable(Exception):
    def __str__(self) -> str:
        raise KeyError


async def never_runs() -> AsyncIterator[None]:
    yield


def handle(job: walle.Job) -> object:
    if job.entry_id == 1:
        raise Unreadable
    if job.entry_id == 2:
        return never_runs()
    if job.entry_id == 5:
        stop.set()
    return job.row["doc"]["a"]


# Only the last job is done, and the JSON that Python cannot read fails no job but its own.
client.query("CREATE STREAM IF NOT EXISTS py_jobs (doc jsonb) WITH (writers = 'any')")
client.query("CREATE CONSUMER IF NOT EXISTS py_worker ON py_jobs WITH (readers = 'any', max_attempts = 1)")
texts = ["1", "2", "1e5000", "[" * 1500 + "]" * 1500, '{"a": 1}']
with psycopg.connect(dbname="walle", autocommit=True) as conn:
    conn.execute("INSERT INTO py_jobs VALUES (%s), (%s), (%s), (%s), (%s)", texts)
stop = Event()
logging.disable()
client.work("py_worker", handle, stop=stop)
parked = client.query("SELECT entry_id FROM walle.deliveries WHERE consumer = 'py_worker' AND state = 'parked'")
equal({row["entry_id"] for row in parked}, {1, 2, 3, 4})


def stop_early(job: walle.Job) -> None:
    stop.set()
    job.sleep(3600)


stop.clear()
client.query("CREATE CONSUMER IF NOT EXISTS py_stopper ON py_led WITH (readers = 'any')")
client.work("py_stopper", stop_early, grace=0, stop=stop)
equal(client.query("SELECT unfinished FROM walle.consumers WHERE name = 'py_stopper'"), [{"unfinished": 1}])

unfinished = client.follow("py", wait=False)
next(unfinished)
client.close()
raises(walle.Error, list, unfinished)
raises(walle.Error, client.query, "SELECT 1")
