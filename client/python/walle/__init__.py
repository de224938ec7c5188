"""Lead, publish, follow and work on a WALLE cluster. Start with Client. All durations are in seconds."""

from ._client import Client, stop_on_signals
from ._errors import Conflict, Diverged, Error, NotLeader, Park, Postpone, Trimmed, Unavailable, UnknownOutcome
from ._follow import Entry, Position
from ._lead import Claim
from ._publish import Receipt
from ._work import Job

__all__ = [
    "Claim",
    "Client",
    "Conflict",
    "Diverged",
    "Entry",
    "Error",
    "Job",
    "NotLeader",
    "Park",
    "Position",
    "Postpone",
    "Receipt",
    "Trimmed",
    "Unavailable",
    "UnknownOutcome",
    "stop_on_signals",
]
