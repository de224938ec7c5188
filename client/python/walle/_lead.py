import secrets
import threading
import time
from collections.abc import Callable
from contextlib import closing, suppress
from typing import NamedTuple

import psycopg

from ._errors import Error, NotLeader, Temporary, Unavailable, UnknownOutcome, leaves_doubt, require_sync, sqlstate
from ._lease import TICK, Lease, Predicate, elapsed, now
from ._session import PATIENCE, Session, log, retry, spawn
from ._stream import Row, Stream, check_rows, describe, quote

LOST = ("WA001", "55000", "42P01", "42501")  # fenced, not claimed, dropped, revoked


class Grant(NamedTuple):
    stream: Stream
    term: int
    tail: int
    asked: float
    period: float


class Candidate:
    """What all attempts to get and keep one claim share. With its token, none waits for the lease of an earlier one."""

    def __init__(self, session: Session, stream: str, name: str, lease: float | None) -> None:
        self.session, self.stream, self.name = session, stream, name
        self.lease = None if lease is None else f"{round(lease * 1000)}ms"
        self.token, self.attempt = secrets.token_hex(16), 0

    def campaign(self) -> Grant | None:
        """Wait in line for a moment. Only NOWAIT tells a stream that is held from a node without a majority."""
        return self.claim("NOWAIT") or self.claim("WAIT")

    def claim(self, mode: str) -> Grant | None:
        self.session.open()
        self.attempt += 1
        options = "renew = 'client', token = %s, attempt = %s, writer = %s, lease = %s"
        try:
            sql = f"CLAIM STREAM {quote(self.stream)} {mode} WITH ({options})"
            [row] = self.session.query(sql, self.token, self.attempt, self.name, self.lease)
            self.lease = f"{row['lease_ms']}ms"  # a shorter one would cut short the lease that it succeeds
            stream = describe(self.session, self.stream)
            # This shows that the name still means the claimed stream, and replaces the time that waiting has used up.
            return Grant(stream, row["term"], row["tail_entry_id"], *self.renew())
        except psycopg.Error as error:
            if sqlstate(error) == "55P03":
                return None
            if sqlstate(error) in ("WA001", "WA002", "55000"):
                raise self.session.fail(error) from error
            raise

    def renew(self) -> tuple[float, float]:
        asked = now()
        [row] = self.session.query(f"RENEW STREAM {quote(self.stream)}")
        return asked, row["valid_ms"] / 1000


class Claim(Lease):
    """The leadership of a stream. It renews itself, and moves to another node if its node fails."""

    term: int
    """The fencing token for other systems: every later claim has a greater one."""
    tail: int
    """The id of the last entry. At first it is where the previous leader stopped."""

    def __init__(self, candidate: Candidate, grant: Grant, stopping: Predicate) -> None:
        super().__init__(grant.asked, grant.period, stopping)
        self.term, self.tail = grant.term, grant.tail
        self._candidate, self._session, self._stream = candidate, candidate.session, grant.stream
        self._turn = threading.Lock()  # to use the session
        self._in_doubt = 0  # rows after the tail that may be in the stream
        self._reason = "its lease has expired"

    def append(self, *rows: Row, timeout: float = 30) -> int:
        """Append rows atomically and exactly once, and return the id of the last.

        UnknownOutcome ends the claim, and the next leader finds out by reading. Other errors have appended nothing.
        """
        check_rows(rows)
        with self._turn:
            try:
                self._run(lambda: self._insert(rows), elapsed(timeout))
            except Exception as error:
                if self._in_doubt:
                    raise UnknownOutcome(f"the rows may be in {self._stream.name!r}: {error}") from error
                raise
            finally:
                if self._in_doubt:
                    self._in_doubt = 0
                    self._lose("an append has an unknown outcome")
            return self.tail

    def _insert(self, rows: tuple[Row, ...]) -> None:
        if not self._stream.knows(rows):
            self._adopt(describe(self._session, self._stream.name))
        sql, params = self._stream.insert([{**row, "entry_id": i} for i, row in enumerate(rows, self.tail + 1)])
        try:  # The node compares a repeated row with its entry, and strict refuses it if that is trimmed.
            self._session.query(sql + (" ON CONFLICT DO NOTHING" if self._in_doubt else ""), *params)
        except BaseException as error:
            if leaves_doubt(error):
                self._in_doubt = len(rows)
            raise
        self.tail, self._in_doubt = self.tail + len(rows), 0

    def _run(self, action: Callable[[], object], give_up: Predicate) -> None:
        """Run an action on a session that has the claim, after a renewal if one is due."""

        def attempt() -> None:
            # A renewal is due after a sixth of the period, and late after another third. That leaves half for a move.
            self._session.patience = min(max(self._period / 3, 0.15), PATIENCE)
            if not self._session.conn:
                self._move()
            if self._renewal_due():
                self._extend(*self._candidate.renew())
            if not self.remaining:
                raise self._lose(self._reason)
            action()

        try:
            retry(attempt, lambda: not self.remaining or give_up())
        except (Unavailable, psycopg.Error) as error:
            if not self.remaining or sqlstate(error) in LOST:
                raise self._lose(error) from error
            raise

    def _move(self) -> None:
        try:
            grant = self._candidate.claim("NOWAIT")
        except psycopg.Error as error:
            raise self._lose(error) from error
        if not grant:  # the other claim may yet fail; if it does not, the lease runs out
            self._adopt(describe(self._session, self._stream.name))
            raise self._session.fail("another program claims the stream")
        self._adopt(grant.stream)
        if grant.tail not in (self.tail, self.tail + self._in_doubt):
            raise self._lose(f"the stream ends at entry {grant.tail}, not at {self.tail}")
        if grant.tail == self.tail:
            self._in_doubt = 0
        self._extend(grant.asked, grant.period)

    def _adopt(self, stream: Stream) -> None:
        if stream.fingerprint != self._stream.fingerprint:
            raise self._lose("the name has passed to another stream")
        self._stream = stream

    def _lose(self, reason: object) -> NotLeader:
        if self.remaining:
            self._reason = str(reason)
        self._end()
        return NotLeader(f"the claim of {self._stream.name!r} has ended: {self._reason}")

    def _keep(self) -> None:
        while self.remaining:
            with self._turn, suppress(NotLeader, psycopg.Error):  # without renewals, the lease expires
                self._run(lambda: None, lambda: False)
            time.sleep(min(self._period / 12, 4 * TICK))

    def _resign(self) -> None:
        self._lose("it was resigned")
        with self._turn, closing(self._session), suppress(Error, Temporary, psycopg.Error):
            if self._session.conn:  # otherwise the next leader waits for the lease
                self._session.query(f"RELEASE STREAM {quote(self._stream.name)}")


def reign(candidate: Candidate, leader: Callable[[Claim], object], stopping: Predicate) -> bool:
    """Wait for the claim, and call the leader. Return whether the claim was lost."""
    with closing(candidate.session):
        try:
            while not (grant := retry(candidate.campaign, stopping)):
                pass
        except Unavailable:
            return False
        claim = Claim(candidate, grant, stopping)
        try:
            spawn(claim._keep)
            if claim.active:
                require_sync(leader(claim))
        except (NotLeader, UnknownOutcome, Unavailable) as error:
            if claim.remaining and not (stopping() and isinstance(error, Unavailable)):
                raise
        finally:
            lost = not claim.remaining
            claim._resign()
        if lost:
            log.warning("no longer the leader of %r: %s", candidate.stream, claim._reason)
        return lost
