"""A worker for a consumer with readers = 'any'. Usage: worker.py CONSUMER URL…"""

import signal
import socket
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import suppress
from functools import cache
from itertools import cycle
from threading import Event

import psycopg
from psycopg.rows import DictRow, dict_row

# The stream's columns come last, so the handler gets them even if one is named attempt.
COLUMNS = 'delivery.receipt AS "delivery.receipt", delivery.attempt, *'
PATIENCE = 10  # seconds until a silent node counts as failed: more than the WAIT, less than the consumer's timeout

stopping = Event()  # makes work return after its present entry


def work(consumer: str, urls: list[str], handle: Callable[[DictRow], object]) -> None:
    sql, thread = cluster(urls), ThreadPoolExecutor(1)
    while not stopping.is_set():
        for entry in sql(f"RECEIVE {COLUMNS} FROM {consumer} WAIT '2s'"):
            receipts, job = [entry.pop("delivery.receipt")], thread.submit(handle, entry)
            while wait([job], timeout=1).not_done:
                sql(f"RENEW CONSUMER {consumer} RECEIPTS %s", receipts)
            if error := job.exception():
                sql(f"RETRY CONSUMER {consumer} RECEIPTS %s ERROR %s", receipts, repr(error))
            else:
                sql(f"ACK CONSUMER {consumer} RECEIPTS %s", receipts)


def cluster(urls: list[str]) -> Callable[..., list[DictRow]]:
    """Returns a function that runs a statement, and repeats it on the next node if one fails."""
    nodes, thread = cycle(urls), ThreadPoolExecutor(1)

    def execute(conn: psycopg.Connection[DictRow], statement: str, *values: object) -> psycopg.Cursor[DictRow]:
        with socket.socket(fileno=socket.dup(conn.fileno())) as link:
            # A prepared statement with * would fail once a column is added.
            answer = thread.submit(conn.execute, statement, values, prepare=False)
            if wait([answer], timeout=PATIENCE).not_done:  # a frozen node breaks no connection
                with suppress(OSError):
                    link.shutdown(socket.SHUT_RDWR)
        return answer.result()

    @cache
    def connection() -> psycopg.Connection[DictRow]:
        conn = psycopg.Connection.connect(next(nodes), autocommit=True, connect_timeout=2, row_factory=dict_row)
        execute(conn, "SET strict = on")
        return conn

    def sql(statement: str, *values: object) -> list[DictRow]:
        while True:
            try:
                return execute(connection(), statement, *values).fetchall()
            except psycopg.Error as error:
                columns_changed = error.diag.source_function == "RevalidateCachedQuery"
                if not isinstance(error, psycopg.OperationalError) and not columns_changed:
                    raise
                print("trying the next node:", error, file=sys.stderr)
                connection.cache_clear()
                time.sleep(0.2)

    return sql


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    demo = [f"postgres://app@127.0.0.1:{port}/walle" for port in (7432, 7442, 7452)]
    work(sys.argv[1], sys.argv[2:] or demo, print)
