"""Writers whose acknowledgements are recorded outside the guest."""

import contextlib
import hashlib
import random
import threading
from collections.abc import Iterator

import psycopg
from guest import PATIENCE, Failure
from machine import NODES, POSTGRES, Machine


class Lost(Failure):
    """An acknowledged row is missing, has moved, or has changed."""


class Writer:
    """Inserts into a stream or a table through one server."""

    def __init__(self, machine: Machine, server: int, relation: str) -> None:
        self.machine, self.server, self.relation = machine, server, relation
        self.acknowledged: set[tuple[int, str]] = set()
        self.goal = 0  # with so many acknowledgements it slows down, and leaves the guest's processor to others

    def write(self, stop: threading.Event) -> None:
        insert = f"INSERT INTO {self.relation} (data) VALUES (%b) RETURNING entry_id"
        while not stop.wait(1):
            with contextlib.suppress(psycopg.Error), self.machine.connect(self.server) as conn:
                while not stop.wait(0 if len(self.acknowledged) < self.goal else 3):
                    data = random.randbytes(random.choice([20, 20, 700, 5000, 60000]))
                    [(entry,)] = conn.execute(insert, [data])
                    self.acknowledged.add((entry, hashlib.md5(data).hexdigest()))

    def check(self) -> None:
        statements = [f"SELECT entry_id, md5(data) FROM {self.relation}"]
        if self.server != POSTGRES:
            statements.insert(0, "SET read_consistency = 'linearizable'")
        [rows] = self.machine.until(f"{self.relation} is back", lambda: [self.machine.sql(self.server, *statements)])
        if lost := self.acknowledged - set(rows):
            raise Lost(f"{self.relation} has lost {len(lost)} of {len(self.acknowledged)} acknowledged rows")


def on_nodes(machine: Machine, name: str) -> list[Writer]:
    """Returns a writer of one stream on each node, and then one for each node of a stream that only this node has.

    Other replicas would hide what a single node loses.
    """
    machine.sql(1, f"CREATE STREAM {name} WITH (writers = 'any')")
    for n in NODES:
        machine.sql(1, f"CREATE STREAM {name}_n{n} WITH (writers = 'any', members = '{{n{n}}}')")
    return [Writer(machine, n, name) for n in NODES] + [Writer(machine, n, f"{name}_n{n}") for n in NODES]


def on_postgres(machine: Machine, name: str) -> list[Writer]:
    machine.sql(POSTGRES, f"CREATE TABLE {name} (entry_id bigserial PRIMARY KEY, data bytea)")
    return [Writer(machine, POSTGRES, name) for _ in range(2)]


def total(writers: list[Writer]) -> int:
    return sum(len(w.acknowledged) for w in writers)


def hurry(writers: list[Writer]) -> None:
    """Lets each writer insert some rows without a pause."""
    for w in writers:
        w.goal = len(w.acknowledged) + random.randint(10, 30)


def advance(writers: list[Writer]) -> None:
    """Waits until each writer has got some more acknowledgements."""
    hurry(writers)

    def missing() -> int:
        return sum(max(0, w.goal - len(w.acknowledged)) for w in writers)

    writers[0].machine.until("all writers advance", lambda: not missing(), progress=missing)


@contextlib.contextmanager
def running(writers: list[Writer]) -> Iterator[None]:
    """Enters its block when all writers are under way."""
    stop = threading.Event()
    threads = [threading.Thread(target=w.write, args=[stop], daemon=True) for w in writers]
    for thread in threads:
        thread.start()
    try:
        advance(writers)
        yield
    finally:
        stop.set()
    for thread in threads:
        thread.join(PATIENCE)
        if thread.is_alive():
            raise Failure("a writer gets no answer")


def check(writers: list[Writer]) -> None:
    for w in writers:
        w.check()
    print(f"  all {total(writers)} acknowledged rows are there")
