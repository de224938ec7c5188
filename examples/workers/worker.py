"""A worker for a consumer with readers = 'any'. Usage: worker.py CONSUMER URL…"""

import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, wait
from functools import cache
from itertools import cycle

import psycopg
from psycopg.rows import DictRow, dict_row


def work(consumer: str, urls: list[str], handle: Callable[[DictRow], object]) -> None:
    sql, thread = cluster(urls), ThreadPoolExecutor(1)
    while True:
        for entry in sql(f"RECEIVE FROM {consumer} WAIT '5s'"):
            receipts, job = [entry["receipt"]], thread.submit(handle, entry)
            while wait([job], timeout=1).not_done:
                sql(f"RENEW CONSUMER {consumer} RECEIPTS %s", receipts)
            if error := job.exception():
                sql(f"RETRY CONSUMER {consumer} RECEIPTS %s ERROR %s", receipts, repr(error))
            else:
                sql(f"ACK CONSUMER {consumer} RECEIPTS %s", receipts)


def cluster(urls: list[str]) -> Callable[..., list[DictRow]]:
    """Returns a function that runs a statement, and repeats it on the next node if one fails."""
    nodes = cycle(urls)

    @cache
    def connection() -> psycopg.Connection[DictRow]:
        return psycopg.Connection.connect(next(nodes), autocommit=True, connect_timeout=2, row_factory=dict_row)

    def sql(statement: str, *values: object) -> list[DictRow]:
        while True:
            try:
                return connection().execute(statement, values).fetchall()
            except psycopg.OperationalError as error:
                print("trying the next node:", error, file=sys.stderr)
                connection.cache_clear()
                time.sleep(0.2)

    return sql


if __name__ == "__main__":
    demo = [f"postgres://app@127.0.0.1:{port}/walle" for port in (7432, 7442, 7452)]
    work(sys.argv[1], sys.argv[2:] or demo, print)
