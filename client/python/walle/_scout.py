"""Whether a claim should leave a silent session.

A renewal needs no disk and one round trip, while a move needs a login and several syncs. And a move cannot be taken
back, since its CLAIM fences the old session. So that session stays open, and may still answer, while a scout logs in
on another node and asks how slow that is.
"""

import time
from collections.abc import Callable
from concurrent.futures import FIRST_COMPLETED, Future, wait
from contextlib import suppress
from typing import Any

import psycopg

from ._errors import Temporary
from ._lease import TICK, Predicate, now
from ._session import Session
from ._threads import spawn

MOVE_STEPS = 4  # a CLAIM syncs twice, and each sync may have to wait for one that is under way
MOVE_TRIPS = 5  # the statements of Candidate.claim


class Scout:
    def __init__(self, session: Session, lease: float, left: Callable[[], float]) -> None:
        self.session, self.lease, self.left = session, lease, left

    def linger(self, give_up: Predicate, answer: Future[Any], since: float) -> None:
        """Return when the answer has come, or it is time to leave. Then the session may have a successor."""

        def is_over() -> bool:
            return answer.done() or give_up()

        search = spawn(lambda: self._find(since, is_over))
        while not search.done() and not is_over():
            wait([answer, search], TICK, FIRST_COMPLETED)
        if is_over():
            search.add_done_callback(lambda found: found.result().close())
        else:
            self.session.successor = search.result()

    def _find(self, since: float, is_over: Predicate) -> Session:
        silent, nodes, spare = self.session.node, self.session.nodes, self.session.sibling()
        spare.stopping = is_over
        anyway = since + self.lease / 2  # then the old node is unlikely to answer at all
        nodes.avoid(silent)
        while not is_over():
            if now() < anyway:
                nodes.avoid(silent)
            try:
                spare.open()
            except (Temporary, psycopg.Error) as error:
                if "too many c" in str(error):  # the silent session may hold the last connection slot
                    break
                time.sleep(TICK)
                continue
            if now() >= anyway or move_time(spare, anyway) < min(self.left(), self.lease / 2):
                break
            spare.fail("it is too slow")
            time.sleep(max(0, min(self.lease / 20, 1, anyway - now())))
        return spare


def move_time(session: Session, deadline: float) -> float:
    """Estimate how long a claim would take to move to a session. Nodes before release 0.8 tell no step."""
    cost, session.deadline = float("inf"), deadline
    with suppress(Temporary, psycopg.Error):
        [row] = session.query("SELECT current_setting('walle.step_ms', true) AS step")
        cost = MOVE_STEPS * int(row["step"] or 0) / 1000 + MOVE_TRIPS * session.trip
    session.deadline = float("inf")
    return cost
