"""Keep the table products in PostgreSQL up to date with the shop's events. Each event counts exactly once.

Run two: one works, and the other waits to take over.
"""

import argparse
import contextlib
import logging
import os
import socket
import time
from typing import Any, NoReturn

import psycopg
from psycopg.errors import ReservedName, UndefinedTable
from psycopg.sql import Identifier

from cluster import DEMO, STREAM, Connection, log, query, retry

TABLES = """
    CREATE TABLE IF NOT EXISTS products (product text PRIMARY KEY, stock bigint NOT NULL, sold bigint NOT NULL);
    CREATE TABLE IF NOT EXISTS progress (consumer text PRIMARY KEY, entry_id bigint NOT NULL);
    INSERT INTO progress VALUES ('products', 0) ON CONFLICT DO NOTHING"""

APPLY = """
    INSERT INTO products AS p VALUES (%s, %s, %s)
    ON CONFLICT (product) DO UPDATE SET stock = p.stock + excluded.stock, sold = p.sold + excluded.sold"""


def read_batch(walle: Connection, after: int) -> list[tuple[Any, ...]]:
    """Renew the claim, and return the next events of the consumer's stream."""
    while True:
        [(stream, *_)] = query(walle, "RENEW CONSUMER products")
        name = Identifier(stream).as_string(walle).replace("%", "%%")
        select = f"SELECT entry_id, product, change FROM {name} WHERE entry_id > %s ORDER BY entry_id LIMIT 1000"
        with contextlib.suppress(UndefinedTable):  # the stream has just been renamed
            return query(walle, select, after)


def apply_batch(walle: Connection, database: Connection) -> int:
    """Apply the next events, and return the id of the last one that the table has.

    The position commits together with the changes, so a crash cannot separate them. The lock on it stops a former
    projector that does not know yet that it was replaced.
    """
    with database.transaction():
        [(done,)] = database.execute("SELECT entry_id FROM progress WHERE consumer = 'products' FOR UPDATE")
        if events := read_batch(walle, done):
            if [entry_id for entry_id, *_ in events] != list(range(done + 1, done + 1 + len(events))):
                raise RuntimeError(f"events after entry {done} are missing")
            database.cursor().executemany(APPLY, [(product, change, max(-change, 0)) for _, product, change in events])
            done = events[-1][0]
            database.execute("UPDATE progress SET entry_id = %s WHERE consumer = 'products'", [done])
    return int(done)


def project(walle: Connection, postgres: str, name: str) -> NoReturn:
    """Claim the consumer, and apply events until something fails."""
    with contextlib.suppress(ReservedName):  # the consumer exists, and its stream has another name now
        query(walle, STREAM)
        query(walle, "CREATE CONSUMER IF NOT EXISTS products ON stock WITH (hold = true)")
    query(walle, "SET walle_client.checks_gaps = on")  # apply_batch does, and its position may be ahead
    [claim] = query(walle, "CLAIM CONSUMER products WITH (reader = %s, renew = 'client', lease = '2s')", name)
    acknowledged = claim[6] - 1  # from next_entry_id
    log.info("%s projects after entry %d", name, acknowledged)
    with psycopg.connect(postgres, autocommit=True) as database:
        database.execute("SET idle_in_transaction_session_timeout = '10s'")  # a frozen projector loses its lock
        database.execute(TABLES)
        while True:
            done = apply_batch(walle, database)
            if done > acknowledged:
                query(walle, "ACK CONSUMER products TO %s", done)  # only after the commit
                acknowledged = done
            else:
                time.sleep(0.1)


def project_and_release(walle: Connection, postgres: str, name: str) -> NoReturn:
    """Project, and let the next reader begin at once afterwards."""
    try:
        project(walle, postgres, name)
    finally:
        with contextlib.suppress(psycopg.Error):  # then it waits for the lease
            query(walle, "RELEASE CONSUMER products")


def main() -> None:
    parser = argparse.ArgumentParser(description="Project the shop's events into PostgreSQL.")
    parser.add_argument("--postgres", required=True, metavar="URL", help="the database that gets the tables")
    parser.add_argument("--name", default=f"{socket.gethostname()}-{os.getpid()}", help="shown as the reader")
    parser.add_argument("urls", nargs="*", default=DEMO, metavar="URL", help="one for each node (default: walle demo)")
    args = parser.parse_args()
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(message)s")
    with contextlib.suppress(KeyboardInterrupt):
        retry(args.urls, lambda walle: project_and_release(walle, args.postgres, args.name))


if __name__ == "__main__":
    main()
