"""Runs the example's worker with a handler that does what each entry says."""

import os
import sys
import time

from psycopg.rows import DictRow
from worker import work


def handle(entry: DictRow) -> None:
    if entry["task"] == "crash" and entry["attempt"] == 1:
        os._exit(9)
    if entry["task"] == "fail":
        raise ValueError("no such address")
    if entry["task"] == "slow":
        time.sleep(5)
    print(f"did {entry['task']} {entry['receipt']}", flush=True)


work(sys.argv[1], sys.argv[2:], handle)
