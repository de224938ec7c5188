"""Sessions on a WALLE cluster that go on when a node dies, hangs or is cut off."""

import contextlib
import itertools
import logging
import os
import random
import socket
import threading
import time
from collections.abc import Callable
from typing import Any, TypeVar

import psycopg

DEMO = [f"postgres://walle@127.0.0.1:{port}/walle" for port in (7432, 7442, 7452)]
TIMEOUT = 5  # seconds for an answer. A healthy node gives up earlier, with an error.
OPTIONS = "-c strict=on -c read_consistency=linearizable -c append_timeout=3s -c lock_timeout=3s"

STREAM = """CREATE STREAM IF NOT EXISTS stock (product text, request text NOT NULL, change bigint NOT NULL)
            WITH (writers = 'any', key = 'product')"""

log = logging.getLogger("events")

Connection = psycopg.Connection[tuple[Any, ...]]
T = TypeVar("T")


def query(conn: Connection, sql: str, *params: object) -> list[tuple[Any, ...]]:
    """Run a statement, and break the connection if the answer is late: a frozen node sends no error."""
    with socket.socket(fileno=os.dup(conn.fileno())) as sock:

        def hang_up() -> None:
            with contextlib.suppress(OSError):  # the statement has just ended
                sock.shutdown(socket.SHUT_RDWR)

        timer = threading.Timer(TIMEOUT, hang_up)
        timer.start()
        try:
            cursor = conn.execute(sql, params)
            return cursor.fetchall() if cursor.description else []
        finally:
            timer.cancel()
            timer.join()


def retry(urls: list[str], work: Callable[[Connection], T], seconds: float = float("inf")) -> T:
    """Call work with a session on one node after another, until it succeeds. It must be safe to repeat."""
    deadline = time.monotonic() + seconds
    nodes = itertools.cycle(random.sample(urls, len(urls)))
    while True:
        try:
            with psycopg.connect(next(nodes), autocommit=True, connect_timeout=TIMEOUT, options=OPTIONS) as conn:
                return work(conn)
        except psycopg.Error as error:
            # OperationalError covers broken connections, 08007, 57P03, 40001 and 55P03. WA001 is a lost claim.
            if not isinstance(error, psycopg.OperationalError) and error.sqlstate != "WA001":
                raise
            if time.monotonic() > deadline:
                raise TimeoutError from error
            log.info("trying the next node: %s", str(error).partition("\n")[0])
            time.sleep(0.1)
