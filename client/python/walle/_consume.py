import math
import threading
from collections.abc import Callable
from contextlib import closing, suppress
from dataclasses import dataclass, field

import psycopg

from ._errors import Temporary, Trimmed, is_trimmed, require_sync, sqlstate, stems_from_stop
from ._lead import Candidate, Grant
from ._lease import TICK, Lease, Predicate, now
from ._reader import Entry, entry_of
from ._session import Backoff, log
from ._threads import spawn

MAX_BATCH = 128
FENCED = ("WA001", "55000")


@dataclass(frozen=True)
class Delivery(Entry):
    """An entry that the one reader of a consumer has. Once it is not active, stop: the entry then comes again."""

    _lease: Lease = field(repr=False, compare=False)

    @property
    def active(self) -> bool:
        """Whether this program is still the reader, and is not shutting down."""
        return self._lease.active

    def sleep(self, seconds: float) -> bool:
        """Sleep, but only while active. Return active."""
        return self._lease.sleep(seconds)


class Turn:
    """One claim of a consumer, on one connection. A thread renews and acknowledges while the handler runs.

    Unlike a Claim, it does not move to another node. A RESTART or a recovery may have changed the position meanwhile,
    so the next turn begins where the cluster says.
    """

    def __init__(self, candidate: Candidate, grant: Grant, stopping: Predicate) -> None:
        self.candidate, self.session, self.fingerprint = candidate, candidate.session, grant.stream.fingerprint
        self.lease, self.stopping = Lease(grant.asked, grant.period, stopping), stopping
        self.lock = threading.Lock()  # to use the session
        self.ended = threading.Event()
        self.handled = self.acknowledged = 0
        self.limit = 1
        self.failure: Exception = Temporary("the consumer's lease has expired")  # why the lease ends, if it does

    def run(self, handler: Callable[[Delivery], object], until_empty: bool) -> bool:
        """Return whether the claim was lost."""
        spawn(self.keep)
        try:
            while self.lease.active:
                batch = self.receive(0 if until_empty else min(0.5, self.lease.remaining / 4))
                if until_empty and not batch:
                    break
                for entry in batch:
                    self.handle(handler, entry)
            return not self.lease.remaining
        finally:
            self.release()

    def handle(self, handler: Callable[[Delivery], object], entry: Entry) -> None:
        if not self.lease.active:
            return
        try:
            require_sync(handler(Delivery(**vars(entry), _lease=self.lease)))
        except Exception as error:
            if self.stopping() and stems_from_stop(error):
                return
            if self.lease.remaining and not self.lease._told_to_stop:
                raise
            log.warning("entry %d of %r comes again after %r", entry.entry_id, self.candidate.stream, error)
            return
        if not self.lease._told_to_stop:
            self.handled = entry.entry_id

    def receive(self, wait: float) -> list[Entry]:
        began = now()
        sql = f"RECEIVE * FROM {self.candidate.quoted} LIMIT {self.limit} WAIT '{math.ceil(wait * 1000)}ms'"
        batch = self.exchange(sql)
        self.limit = min(MAX_BATCH, 2 * len(batch) + 1) if now() - began < 0.1 else max(1, self.limit // 2)
        return batch

    def exchange(self, sql: str = "") -> list[Entry]:
        """Acknowledge what was handled, renew if that is due, and run the statement. Any failure ends the lease."""
        with self.lock:
            if not self.lease.remaining:
                return []
            try:
                if (handled := self.handled) > self.acknowledged:
                    self.session.query(f"ACK {self.candidate.object} TO %s", handled)
                    self.acknowledged = handled
                if self.lease._renewal_due():
                    self.lease._extend(*self.candidate.renew())
                return [entry_of(row, self.fingerprint) for row in self.session.query(sql)] if sql else []
            except (Temporary, psycopg.Error) as error:
                self.failure = error
                self.lease._end()
                return []

    def keep(self) -> None:
        while self.lease.remaining and not self.ended.wait(min(self.lease.remaining / 12, TICK)):
            self.exchange()

    def release(self) -> None:
        self.ended.set()
        self.exchange()
        with self.lock, closing(self.session), suppress(Temporary, psycopg.Error):
            lost = not self.lease.remaining
            self.lease._end()
            if self.session.conn and not lost:
                self.session.query(f"RELEASE {self.candidate.object}")


def consume(candidate: Candidate, handler: Callable[[Delivery], object], until_empty: bool, stop: Predicate) -> None:
    stopped, backoff = False, Backoff()

    def stopping() -> bool:  # if the event were cleared within a batch, the next ACK would cover unhandled entries
        nonlocal stopped
        if stop():
            stopped = True
        return stopped

    with closing(candidate.session):
        while grant := await_turn(candidate, stopping):
            turn = Turn(candidate, grant, stopping)
            if not turn.run(handler, until_empty):
                return
            error = turn.failure
            if isinstance(error, psycopg.Error) and sqlstate(error) not in FENCED and not is_trimmed(error):
                raise error
            backoff.wait(error)


def await_turn(candidate: Candidate, stopping: Predicate) -> Grant | None:
    try:
        return candidate.await_grant(stopping)
    except psycopg.Error as error:
        if is_trimmed(error):
            raise Trimmed(str(error)) from error
        raise
