"""Run a job once a second on exactly one of several instances, with psycopg 3 and no other library.

While walle demo runs, start two instances, then kill the one that leads, or its node:

    python3 examples/python/leader.py --name anna
    python3 examples/python/leader.py --name ben
"""

import argparse
import contextlib
import itertools
import json
import logging
import os
import secrets
import socket
import threading
import time
from typing import Any, NoReturn

import psycopg

DEMO = [f"postgres://walle@127.0.0.1:{port}/walle" for port in (7432, 7442, 7452)]

# In seconds. The lease outlasts a frozen node (TIMEOUT) and the move to the next one, so the leader stays the leader.
LEASE = 5
TIMEOUT = 2
PERIOD = 1

log = logging.getLogger("leader")

Connection = psycopg.Connection[tuple[Any, ...]]


def now() -> float:
    """Return seconds on a clock that, on Linux, also runs while the machine is suspended."""
    return time.clock_gettime(getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC))


def query(conn: Connection, sql: str, *params: object) -> list[tuple[Any, ...]]:
    """Run a statement, and break the connection if the answer takes longer than TIMEOUT.

    A frozen node sends no error, and it can neither enforce statement_timeout nor act on a cancel request.
    """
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


def lead(conn: Connection, name: str, token: str, attempt: int) -> NoReturn:
    """Claim the stream and run jobs until something fails."""
    # The same token with a greater attempt takes over this program's own claim without waiting for its lease.
    # From here on, the program must not rely on the lease of an earlier attempt.
    [(_, term, _, tail, _, _)] = query(
        conn,
        "CLAIM STREAM python_jobs WITH (renew = 'client', lease = %s, writer = %s, token = %s, attempt = %s)",
        f"{LEASE}s",
        name,
        token,
        attempt,
    )

    # The last entry holds the state. It also settles whether an append that got no answer was applied.
    last = query(conn, "SELECT data FROM python_jobs WHERE entry_id = %s", tail)
    job = json.loads(last[0][0])["job"] if last else 0
    log.info("%s leads in term %d, after job %d", name, term, job)

    while True:
        sent = now()  # valid_ms counts from before the statement
        [(*_, valid_ms)] = query(conn, "RENEW STREAM python_jobs")
        if now() >= sent + valid_ms / 1000:
            continue  # this process was paused, and another one may lead by now

        # Do the work here. Pass term to other systems as a fencing token: the process can still be paused.
        job += 1
        record = json.dumps({"job": job, "by": name}).encode()
        query(conn, "INSERT INTO python_jobs (data) VALUES (%s)", record)
        log.info("%s did job %d", name, job)
        time.sleep(PERIOD)


def campaign(urls: list[str], name: str) -> None:
    """Lead whenever possible. Each attempt uses the next node, so a node that is cut off cannot hold it up."""
    token = secrets.token_hex(16)  # new at each start: it stands for this process
    for attempt, url in enumerate(itertools.cycle(urls), start=1):
        try:
            with psycopg.connect(url, autocommit=True, connect_timeout=TIMEOUT) as conn:
                query(conn, "SET strict = on")
                query(conn, f"SET lock_timeout = '{TIMEOUT / 2}s'")  # a healthy node ends the wait of CLAIM in time
                try:
                    lead(conn, name, token, attempt)
                except psycopg.errors.UndefinedTable:
                    query(conn, "CREATE STREAM IF NOT EXISTS python_jobs")
                except KeyboardInterrupt:
                    with contextlib.suppress(psycopg.Error):  # then the next leader waits for the lease
                        query(conn, "RELEASE STREAM python_jobs")
                    raise
        except psycopg.errors.LockNotAvailable:
            log.info("%s waits", name)
        except psycopg.Error as error:
            if not isinstance(error, psycopg.OperationalError) and error.sqlstate != "WA001":
                raise  # such as a missing privilege: no other node would help
            log.info("%s does not lead: %s", name, str(error).partition("\n")[0])
            time.sleep(0.1)


def main() -> None:
    parser = argparse.ArgumentParser(description="Run a job on exactly one of several instances.")
    parser.add_argument("--name", default=f"{socket.gethostname()}-{os.getpid()}", help="shown to others as the writer")
    parser.add_argument("urls", nargs="*", default=DEMO, metavar="URL", help="one for each node (default: walle demo)")
    args = parser.parse_args()
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(message)s")
    with contextlib.suppress(KeyboardInterrupt):
        campaign(args.urls, args.name)


if __name__ == "__main__":
    main()
