"""Whether a claim should leave a silent session.

A renewal needs no disk and one round trip, while a move needs a login and several syncs. And a move cannot be taken
back, since its CLAIM fences the old session. So that session stays open, and may still answer, while a scout logs in
on another node and asks how slow that is. A move that ends too late loses the claim for certain, so none begins.
"""

import time
from collections.abc import Callable

import psycopg

from ._answer import Answer
from ._errors import Temporary
from ._lease import TICK, Predicate, now
from ._session import GLANCE, Session, log
from ._threads import spawn

MIN_LEASE_STEPS = 20  # with fewer, one slower sync or a pause of the next node could depose a moving leader
MOVE_STEPS = 6  # a CLAIM writes twice, and on a busy node each write waits for two syncs before its own
MOVE_TRIPS = 6  # the question for the step, and the statements of Candidate.claim
STAYS = "a claim waits for silent node %d of the URL, because a move needs a longer lease: a step takes %d ms"


class Scout:
    def __init__(self, session: Session, lease: float, left: Callable[[], float]) -> None:
        self.session, self.lease, self.left = session, lease, left
        self.warn_at = 0.0

    def linger(self, give_up: Predicate, answer: Answer, since: float) -> None:
        """Return when the answer has come, or it is time to leave. Then the session may have a successor."""

        def is_over() -> bool:
            return answer.done or give_up()

        search = spawn(lambda: self._find(since, is_over))
        while not search.done() and not is_over():
            answer.wait(GLANCE)
        if is_over():
            search.add_done_callback(lambda found: found.result().close())
        else:
            self.session.successor = search.result()

    def _find(self, since: float, is_over: Predicate) -> Session:
        silent, nodes, spare = self.session.node, self.session.nodes, self.session.sibling()
        spare.stopping = is_over
        nodes.avoid(silent)
        while not is_over():
            if now() < since + self.lease / 2:  # later, a new session on the silent node is worth a try too
                nodes.avoid(silent)
            try:
                spare.open()
            except (Temporary, psycopg.Error) as error:
                if "too many c" in str(error):  # the silent session may hold the last connection slot
                    break
                time.sleep(TICK)
                continue
            if self._has_time_for(spare):
                break
            spare.fail("it is too slow")
            time.sleep(min(self.lease / 20, 1))
        return spare

    def _has_time_for(self, spare: Session) -> bool:
        """Report whether a move would end in time.

        If the node has to test an idle disk first, that wait counts as the move's first step, since the CLAIM then
        finds no sync under way.
        """
        asked = now()
        spare.deadline = asked + self.lease / 4  # the next node may be quicker
        try:
            [row] = spare.query("SELECT current_setting('walle.step_ms', true) AS step")
        except (Temporary, psycopg.Error):
            return False
        finally:
            spare.deadline = float("inf")
        step = int(row["step"]) / 1000
        cost = MOVE_STEPS * step + MOVE_TRIPS * spare.trip
        if MIN_LEASE_STEPS * step <= self.lease and cost - min(now() - asked, step) < self.left():
            return True
        if now() >= self.warn_at:
            self.warn_at = now() + 30
            log.warning(STAYS, self.session.node + 1, step * 1000)
        return False
