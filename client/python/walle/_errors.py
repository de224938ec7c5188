import inspect
import math

import psycopg


class Error(Exception):
    """The base of this package's errors. A statement that the cluster refuses raises psycopg's own error."""


class Unavailable(Error):
    """No node has served the call in time. Nothing was appended."""


class Stopped(Unavailable):
    """A query, or a leader's replay, was stopped before its end. Leave it to lead, work or consume."""


class ReplayStopped(Stopped):
    """lead absorbs this even if only the replay's stop is set."""


class Closed(Error):
    """The client was closed."""


class UnknownOutcome(Error):
    """The rows may or may not be in the stream."""


class Conflict(Error):
    """A unique key exists, or a version is not the next one of its key. Nothing was appended."""

    current_version: int


class NotLeader(Error):
    """The claim has ended. Nothing was appended."""


class Trimmed(Error):
    """The entries that a reader needs next have been trimmed."""


class Diverged(Error):
    """A position is not in the stream, because that was dropped, recreated, restored or recovered."""


class Park(Exception):
    """Raised by a handler: the job is parked at once, with this message."""


class Postpone(Exception):
    """Raised by a handler: the job comes again after the delay, 30 days at most, and has not used an attempt."""

    def __init__(self, seconds: float = 0) -> None:
        super().__init__(seconds)
        self.milliseconds = math.ceil(min(max(seconds, 0), 30 * 86400) * 1000)


class Temporary(Exception):
    """A failure that another attempt, on another node, may cure. It never reaches the user."""


def require_sync(result: object) -> None:
    """Refuse the result of an async def or a generator, whose body has not run."""
    if inspect.isawaitable(result) or inspect.isgenerator(result) or inspect.isasyncgen(result):
        raise TypeError("the function has not run: it must not yield, and an async one needs AsyncClient")


def stems_from_stop(error: BaseException | None) -> bool:
    """Report whether a stopped call or a closed client has caused an error."""
    seen = set()
    while error is not None and id(error) not in seen:
        if isinstance(error, BaseExceptionGroup):
            return all(map(stems_from_stop, error.exceptions))
        if isinstance(error, Stopped | Closed):
            return True
        seen.add(id(error))
        error = error.__cause__
    return False


def sqlstate(error: BaseException | None) -> str:
    return (error.sqlstate or "") if isinstance(error, psycopg.Error) else ""


def is_trimmed(error: psycopg.Error) -> bool:
    return error.diag.constraint_name == "first_entry_id"


def leaves_doubt(error: BaseException) -> bool:
    """Report whether an INSERT may be applied in spite of this error."""
    if isinstance(error, Temporary):
        return sqlstate(error.__cause__) not in ("57P03", "57014", "40001", "0A000")
    return sqlstate(error) == "XX000" or not isinstance(error, Exception)
