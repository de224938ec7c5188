import operator
from collections.abc import Callable

from psycopg.rows import DictRow

from ._stream import quote

MAX_IDS = 10_000  # in one statement
TIMEOUT = 30  # of each statement


class Queue:
    """Controls a consumer with readers = 'any', for all its workers. It needs ownership of the consumer.

    Methods that take ids return those of the jobs that they have changed. If a node fails before it has answered, the
    call is repeated, and its result lacks the jobs that the first try has changed.
    """

    def __init__(self, consumer: str, run: Callable[[str], list[DictRow]]) -> None:
        self._consumer, self._run = quote(consumer), run

    def pause(self) -> None:
        """Stop the deliveries. Workers finish the jobs that they have, and then wait."""
        self._alter("PAUSE")

    def resume(self) -> None:
        """End a pause."""
        self._alter("RESUME")

    def set_max_in_flight(self, limit: int) -> None:
        """Limit how many jobs all workers together have at a time. Zero removes the limit."""
        self._alter(f"SET (max_in_flight = {limit:d})" if limit else "RESET (max_in_flight)")

    def cancel(self, *ids: int, running: bool = False) -> list[int]:
        """Give up waiting, delayed, scheduled and parked jobs, and with running also those that are with a worker.

        Such a job stops being active at its next renewal, and does not come again.
        """
        return self._change("SKIP", "ENTRIES", ids, "INCLUDING RUNNING" if running else "")

    def run_now(self, *ids: int) -> list[int]:
        """End the delay of jobs that have failed or were postponed."""
        return self._change("RETRY", "DELAYED", ids)

    def retry(self, *ids: int) -> list[int]:
        """Deliver parked jobs again, with all their attempts."""
        return self._change("RETRY", "PARKED", ids)

    def _alter(self, action: str) -> None:
        self._run(f"ALTER CONSUMER {self._consumer} {action}")

    def _change(self, verb: str, which: str, ids: tuple[int, ...], clause: str = "") -> list[int]:
        numbers, changed = [f"{operator.index(entry_id):d}" for entry_id in ids], []
        for first in range(0, len(numbers), MAX_IDS):
            array = ",".join(numbers[first : first + MAX_IDS])
            changed += self._run(f"{verb} CONSUMER {self._consumer} {which} '{{{array}}}' {clause}")
        return [row["entry_id"] for row in changed]
