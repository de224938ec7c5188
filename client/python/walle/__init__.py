"""Lead, publish, follow and work on a WALLE cluster. Start with Client or AsyncClient. Durations are in seconds."""

from . import testing
from ._async import AsyncClaim, AsyncClient, AsyncDelivery, AsyncJob, AsyncQueue
from ._client import Client
from ._consume import Delivery
from ._errors import Conflict, Diverged, Error, NotLeader, Park, Postpone, Stopped, Trimmed, Unavailable, UnknownOutcome
from ._lead import Claim
from ._observe import Leader
from ._publish import Receipt
from ._queue import Queue
from ._reader import Entry, Position
from ._signals import stop_on_signals
from ._statements import Notice, Result
from ._work import Job

__all__ = [
    "AsyncClaim",
    "AsyncClient",
    "AsyncDelivery",
    "AsyncJob",
    "AsyncQueue",
    "Claim",
    "Client",
    "Conflict",
    "Delivery",
    "Diverged",
    "Entry",
    "Error",
    "Job",
    "Leader",
    "NotLeader",
    "Notice",
    "Park",
    "Position",
    "Postpone",
    "Queue",
    "Receipt",
    "Result",
    "Stopped",
    "Trimmed",
    "Unavailable",
    "UnknownOutcome",
    "stop_on_signals",
    "testing",
]
