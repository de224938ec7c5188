"""A payments ledger in memory, whose only durable copy is a stream. docs/guide/state-in-memory.md explains it."""

import json
import os
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import psycopg

import walle

SNAPSHOT_EVERY = int(os.environ.get("SNAPSHOT_EVERY", "1000"))  # entries
Payment = dict[str, Any]


def parse_payment(body: bytes) -> Payment:
    """Refuse bad input before it is appended: every instance has to be able to apply every entry."""
    match json.loads(body):
        case {"client": str(who), "number": int(number), "from": str(payer), "to": str(payee), "cents": int(cents)}:
            names_fit = all(name.isalnum() and len(name) <= 64 for name in (who, payer, payee))
            if names_fit and all(type(n) is int and 0 < n < 2**53 for n in (number, cents)):
                return {"client": who, "number": number, "from": payer, "to": payee, "cents": cents}
    raise ValueError("a payment needs the names client, from and to, and the positive integers number and cents")


@dataclass
class State:
    """All that a snapshot stores. It depends only on the entries, so every instance arrives at the same state."""

    balances: dict[str, int] = field(default_factory=dict)
    latest: dict[str, tuple[Payment, str]] = field(default_factory=dict)  # each client's last payment, and its outcome

    def apply(self, payment: Payment) -> None:
        client, payer, payee, cents = payment["client"], payment["from"], payment["to"], payment["cents"]
        if client in self.latest and payment["number"] <= self.latest[client][0]["number"]:
            return  # A repeated request changes nothing, even if the payment was refused and would succeed now.
        covered = payer == "bank" or self.balances.get(payer, 0) >= cents
        if covered:
            self.balances[payer] = self.balances.get(payer, 0) - cents
            self.balances[payee] = self.balances.get(payee, 0) + cents
        self.latest[client] = (payment, "paid" if covered else "refused")


class Ledger:
    """Only follow changes the state, on the leader too, so the state never has an entry that is not committed."""

    def __init__(self, client: walle.Client, stop: threading.Event) -> None:
        self.client, self.stop = client, stop
        self.claim: walle.Claim | None = None
        self.turn = threading.Lock()  # one request or snapshot at a time, so that claim.tail stands still
        self.changed = threading.Condition()  # guards the next line's fields
        self.state, self.applied, self.last_snapshot = State(), 0, 0

    def follow(self) -> None:
        position = None
        while not self.stop.is_set():
            try:
                for entry in self.client.follow("ledger", position, stop=self.stop):
                    self.apply(entry)
                    position = entry.position
            except walle.Trimmed:
                print("overtaken by a trim after entry", self.applied, flush=True)
                position = None  # the oldest entry, which is a snapshot

    def apply(self, entry: walle.Entry) -> None:
        with self.changed:
            if entry.row["snapshot"] is not None:
                self.state, self.last_snapshot = State(**entry.row["snapshot"]), entry.entry_id
            elif entry.row["payment"] is None:  # Skipping the entry would leave it out of the next snapshot.
                raise RuntimeError(f"entry {entry.entry_id} is of a kind that only a later version knows")
            elif entry.entry_id == self.applied + 1:
                self.state.apply(entry.row["payment"])
            else:
                raise RuntimeError(f"the stream was trimmed to entry {entry.entry_id}, which is not a snapshot")
            self.applied = entry.entry_id
            self.changed.notify_all()

    @contextmanager
    def newest_state(self) -> Iterator[tuple[walle.Claim, State]]:
        """Wait for the stream's last entry. While the lease lasts, no other instance can have appended a later one."""
        with self.changed:
            while (claim := self.claim) and claim.active:
                if self.applied == claim.tail:
                    yield claim, self.state
                    return
                self.changed.wait(0.1)
        raise walle.Unavailable("this instance is not the leader")

    def balances(self) -> dict[str, int]:
        with self.turn, self.newest_state() as (_, state):
            return dict(state.balances)

    def pay(self, payment: Payment) -> str:
        with self.turn:
            if not self.claim:
                raise walle.Unavailable("this instance is not the leader")
            self.claim.append({"payment": payment})  # the stream refuses this from a former leader
            with self.newest_state() as (_, state):
                latest, outcome = state.latest[payment["client"]]
                return outcome if latest == payment else "number used"

    def lead(self, claim: walle.Claim) -> None:
        self.claim = claim
        print("leading in term", claim.term, flush=True)
        while claim.sleep(0.1):
            if self.applied - self.last_snapshot >= SNAPSHOT_EVERY:
                try:
                    self.take_snapshot()
                except psycopg.Error as error:  # payments go on, and the stream grows
                    print("cannot shorten the stream:", error, flush=True)
                    claim.sleep(10)

    def take_snapshot(self) -> None:
        with self.turn:
            with self.newest_state() as (claim, state):
                snapshot, previous = asdict(state), self.last_snapshot
            claim.append({"snapshot": snapshot})  # one entry, so a crash leaves all of it or nothing
            with self.newest_state():
                print("snapshot at entry", self.last_snapshot, flush=True)
        if previous:  # Standbys that are a little behind still need the entries after the previous snapshot.
            with suppress(walle.UnknownOutcome, walle.Unavailable):  # the next trim makes up for this one
                trim = f"SET walle_client.service = 'ledger'; TRIM STREAM ledger TO {previous}"
                self.client.execute(trim, stop=self.stop)


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        try:
            self.answer(200, ledger.balances())
        except walle.Unavailable as error:
            self.answer(503, str(error))

    def do_POST(self) -> None:
        try:
            outcome = ledger.pay(parse_payment(self.rfile.read(int(self.headers.get("Content-Length", 0)))))
            self.answer({"paid": 200, "refused": 402, "number used": 409}[outcome], outcome)
        except ValueError as error:
            self.answer(400, str(error))
        except (walle.Error, psycopg.Error) as error:
            self.answer(503, f"the outcome is unknown, so repeat the request on the leader: {error}")

    def answer(self, status: int, value: object) -> None:
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(value).encode() + b"\n")


stop = walle.stop_on_signals()
with walle.Client(os.environ.get("CLUSTER_URL", "")) as client, ThreadPoolExecutor(3) as threads:
    with suppress(psycopg.errors.InsufficientPrivilege):  # then an administrator has to create the stream
        create = "CREATE STREAM IF NOT EXISTS ledger (payment jsonb, snapshot jsonb)"
        try:
            client.query(f"{create} WITH (service = 'ledger')")  # so that no other program claims or trims it
        except (psycopg.errors.FeatureNotSupported, psycopg.errors.InvalidParameterValue):  # a node runs WALLE 0.11
            client.query(create)
    ledger, server = Ledger(client, stop), ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler)
    print("listening on port", server.server_port, flush=True)
    tasks = [threads.submit(ledger.follow), threads.submit(server.serve_forever)]
    tasks.append(threads.submit(client.lead, "ledger", ledger.lead, lease=5, service="ledger", stop=stop))
    for task in tasks:
        task.add_done_callback(lambda _: stop.set())  # an error in any thread ends the program
    stop.wait()
    server.shutdown()
    for task in tasks:
        task.result()
