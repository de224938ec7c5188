"""Runs one of these functions: FUNCTION DSN TABLE COUNT. The first two use WALLE's package, and the others psycopg."""

import sys

import psycopg

sys.path.insert(0, "client/python")
import walle

function, dsn, table, count = *sys.argv[1:4], int(sys.argv[4])
FILL = f"INSERT INTO {table} (id) SELECT generate_series(1, {count})"


def publish() -> None:
    with walle.Client(dsn) as client:
        for i in range(count):
            client.publish(table, {"id": i, "amount": 1})


def work() -> None:
    with walle.Client(dsn) as client:
        client.execute(FILL)
        client.execute(f"CREATE CONSUMER {table}_jobs ON {table} WITH (readers = 'any')")
        jobs: list[walle.Job] = []
        client.work(f"{table}_jobs", jobs.append, until_empty=True)
    assert {job.row["id"] for job in jobs} == set(range(1, count + 1))


def insert() -> None:
    with psycopg.connect(dsn, autocommit=True) as conn:
        for i in range(count):
            conn.execute(f"INSERT INTO {table} (id, amount) VALUES (%s, %s) RETURNING id", (i, 1)).fetchall()


def dequeue() -> None:
    """Like work, it commits the delivery of a job, and then its result."""
    oldest = f"SELECT id FROM {table} WHERE at IS NULL ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED"
    with psycopg.connect(dsn, autocommit=True) as conn:
        conn.execute(FILL)
        while job := conn.execute(f"UPDATE {table} SET at = now() WHERE id = ({oldest}) RETURNING *").fetchone():
            conn.execute(f"DELETE FROM {table} WHERE id = %s", job[:1])


globals()[function]()
