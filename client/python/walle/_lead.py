import logging
import secrets
import threading
import time
from collections.abc import Callable
from contextlib import closing, suppress
from contextvars import ContextVar
from functools import partial
from typing import NamedTuple

import psycopg

from ._errors import (
    Error,
    NotLeader,
    ReplayStopped,
    Temporary,
    Unavailable,
    UnknownOutcome,
    leaves_doubt,
    require_sync,
    sqlstate,
    stems_from_stop,
)
from ._lease import TICK, Lease, Predicate, elapsed, now
from ._scout import Scout
from ._session import PATIENCE, Session, default_name, log, retry
from ._stream import Row, Stream, check_rows, describe, keeps_name, quote
from ._threads import spawn

LOST = ("WA001", "55000", "42P01", "42501")  # fenced, not claimed, dropped, revoked
LEADING = ContextVar("leading", default=False)  # true inside a leader's function

# Neither a slow append nor the slow CLAIM of a move is a reason to begin again elsewhere: the scout decides that.
LEADER_SETTINGS = "SET append_timeout = '10s'"
MOVE_SETTINGS = f"{LEADER_SETTINGS}; SET lock_timeout = 0"


class Grant(NamedTuple):
    stream: Stream
    term: int
    tail: int
    lease: float
    asked: float
    period: float


class Candidate:
    """What all attempts to get and keep one claim share. With its token, none waits for the lease of an earlier one."""

    def __init__(
        self, session: Session, stream: str, name: str, lease: float | None, kind: str = "STREAM", service: str = ""
    ) -> None:
        self.session, self.stream, self.name = session, stream, name or default_name()
        self.quoted, self.object = quote(stream), f"{kind} {quote(stream)}"
        self.lease = None if lease is None else f"{round(lease * 1000)}ms"
        self.token, self.attempt = secrets.token_hex(16), 0
        escaped = service.replace("'", "''").replace("%", "%%")
        self.settings = f"SET walle_client.service = '{escaped}'" if service else ""  # runs in each session

    def await_grant(self, stopping: Predicate) -> Grant | None:
        """Return None after a stop."""
        with suppress(Unavailable):
            while not (grant := retry(self.campaign, stopping)):
                pass
            return grant
        return None

    def campaign(self) -> Grant | None:
        """Wait in line for a moment. Only NOWAIT tells a stream that is held from a node without a majority."""
        return self.claim("NOWAIT") or self.claim("WAIT")

    def claim(self, mode: str, known: Stream | None = None) -> Grant | None:
        """Make one attempt. A move knows its stream, and has no time to ask slow nodes for it again."""
        self.session.open()
        self.attempt += 1
        options = "renew = 'client', token = %s, attempt = %s, writer = %s, lease = %s"
        row = None
        try:
            sql = f"CLAIM {self.object} {mode} WITH ({options})"
            [row] = self.session.query(sql, self.token, self.attempt, self.name, self.lease)
            self.lease = f"{row['lease_ms']}ms"  # a shorter one would have to wait for the lease that it succeeds
            stream = known if known and keeps_name(self.session, known) else describe(self.session, row["stream"])
            # This shows that the name still means the claimed stream, and replaces the time that waiting has used up.
            return Grant(stream, row["term"], row["tail_entry_id"], row["lease_ms"] / 1000, *self.renew())
        except psycopg.Error as error:
            if sqlstate(error) == "55P03":
                return None
            stream_renamed = sqlstate(error) == "42P01" and self.object.startswith("CONSUMER")
            of_other_service = row is None and self.object.startswith("STREAM") and sqlstate(error) == "55000"
            if stream_renamed or (sqlstate(error) in ("WA001", "WA002", "55000") and not of_other_service):
                raise self.session.fail(error) from error
            raise

    def renew(self) -> tuple[float, float]:
        asked = now()
        [row] = self.session.query(f"RENEW {self.object}")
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
        self._scout = Scout(self._session, grant.lease, lambda: self.remaining)
        self._session.overrides = f"{MOVE_SETTINGS}; {candidate.settings}"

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
        try:  # The node compares a repeated row with its entry, and refuses it if that is trimmed.
            self._session.query(sql + (" ON CONFLICT DO NOTHING" if self._in_doubt else ""), *params)
        except BaseException as error:
            if leaves_doubt(error):
                self._in_doubt = len(rows)
            raise
        self.tail, self._in_doubt = self.tail + len(rows), 0

    def _run(self, action: Callable[[], object], give_up: Predicate) -> None:
        """Run an action on a session that has the claim, after a renewal if one is due."""

        def is_over() -> bool:
            return not self.remaining or give_up()

        def attempt() -> None:
            # A renewal is late after a third of the period. That leaves over half for a move.
            late = min(max(self._period / 3, 0.15), PATIENCE)
            if not self._session.conn:
                self._session.patience = 2 * late  # a claim takes several steps, which a further move would begin again
                self._move()
            self._session.patience = late
            try:
                if self._renewal_due():
                    self._extend(*self._candidate.renew())
                if not self.remaining:
                    raise self._lose(self._reason)
                action()
            except Temporary as error:
                if not self._session.conn:
                    log.warning("the claim of %r leaves %s", self._stream.name, error)
                raise

        self._session.linger = partial(self._scout.linger, is_over)
        try:
            retry(attempt, is_over)
        except (Unavailable, psycopg.Error) as error:
            if not self.remaining or sqlstate(error) in LOST:
                raise self._lose(error) from error
            raise
        finally:
            if self._session.successor:
                self._session.successor.close()
            self._session.linger = self._session.successor = None

    def _move(self) -> None:
        try:
            grant = self._candidate.claim("NOWAIT", self._stream)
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

    def _renewal_due(self) -> bool:
        """With the pause of _keep, a claim renews ten times in a lease, like the guide's plain loop."""
        return 0 < self.remaining < self._period * 0.9

    def _keep(self) -> None:
        while self.remaining:
            with self._turn, suppress(NotLeader, psycopg.Error):  # without renewals, the lease expires
                self._run(lambda: None, lambda: False)
            time.sleep(min(self._period / 30, 4 * TICK))

    def _resign(self) -> None:
        self._lose("it was resigned")
        with self._turn, closing(self._session), suppress(Error, Temporary, psycopg.Error):
            if self._session.conn:  # otherwise the next leader waits for the lease
                self._session.query(f"RELEASE STREAM {quote(self._stream.name)}")


def absorb(error: Exception, claim: Claim, stopping: bool) -> bool:
    """Report whether a leader's error only says that its time is over. Warn where that is in doubt."""
    if isinstance(error, ExceptionGroup):  # as from a TaskGroup
        return all(absorb(each, claim, stopping) for each in error.exceptions)
    lost = not claim.remaining
    if lost and isinstance(error, NotLeader | UnknownOutcome | Unavailable):
        return True
    if stopping and (isinstance(error, Unavailable) or stems_from_stop(error)):
        return True
    if isinstance(error, ReplayStopped) or (lost and claim._told_to_stop):
        log.warning("the leader of %r has ended with %r", claim._stream.name, error)
        return True
    return False


def reign(candidate: Candidate, leader: Callable[[Claim], object], stopping: Predicate) -> bool:
    """Wait for the claim, and call the leader. Return whether the claim was lost."""
    candidate.session.overrides = f"{LEADER_SETTINGS}; {candidate.settings}"
    with closing(candidate.session):
        grant = candidate.await_grant(stopping)
        if not grant:
            return False
        claim, outside = Claim(candidate, grant, stopping), LEADING.set(True)
        try:
            spawn(claim._keep)
            log.info("now the leader of %r, in term %d", candidate.stream, claim.term)
            if claim.active:
                require_sync(leader(claim))
        except Exception as error:
            if not absorb(error, claim, stopping()):
                raise
        finally:
            LEADING.reset(outside)
            lost = not claim.remaining
            claim._resign()
            level = logging.WARNING if lost else logging.INFO
            log.log(level, "no longer the leader of %r: %s", candidate.stream, claim._reason)
        return lost
