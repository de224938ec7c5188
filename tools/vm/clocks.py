"""A scenario in which the guest's clock is a year ahead for some seconds."""

from guest import Failure
from machine import SINGLE, Machine

HOLD = 45  # seconds


def problems(m: Machine) -> dict[str, str]:
    return {problem: reason for problem, reason in m.sql(SINGLE, "SELECT problem, reason FROM walle.health")}


def step(m: Machine, stream: str) -> bool:
    """Appends before, during and after a step. Returns whether the last entry is dated ahead."""
    append = f"INSERT INTO {stream} VALUES ('x')"
    m.sql(SINGLE, f"CREATE STREAM {stream} WITH (writers = 'any', retention = '31d')", append)
    m.sh("date -s '+365 days'")
    m.until("health reports the jump", lambda: "clock_jumped" in problems(m))
    m.sql(SINGLE, append, f"ALTER STREAM {stream} SET (retention = '30d')")  # a new limit applies at once
    m.sh("sleep 3; date -s '-365 days'")
    m.until("the jump is over", lambda: "clock_jumped" not in problems(m))
    [(count, ahead)] = m.sql(SINGLE, append, f"SELECT count(*), max(appended_at) > now() + '1 day' FROM {stream}")
    if count != 3:
        raise Failure(f"a retention of a month has left {count} of 3 new entries")
    return bool(ahead)


def clock(m: Machine, name: str) -> None:
    """a step of the clock deletes nothing; only a new node dates entries by it, and health and a restore say so"""
    m.run_single(f"Environment=WALLE_CLOCK_HOLD={HOLD}s")
    if not step(m, "early"):
        raise Failure("a node that has just started has not taken the new time")
    m.until("health names the stream", lambda: '"early"' in problems(m).get("dated_ahead", ""))
    restore = f"walle restore --dsn {m.address(SINGLE)} /run/{name} --stream early --as restored --until"
    said = m.sh(f"""moment=$(date --rfc-3339=seconds)
        walle backup --dsn {m.address(SINGLE)} /run/{name}
        {restore} "$moment" || echo "exit code $?" """)
    if "has entries that are dated in the future" not in said or not said.endswith("exit code 1"):
        raise Failure(f"a restore to a time is not refused: {said}")
    m.sh(f"{restore} 3")  # as the error advises
    if (ids := m.sql(SINGLE, "SELECT entry_id FROM restored")) != [(1,), (2,), (3,)]:
        raise Failure(f"a restore to an entry has {ids}")
    m.sh(f"sleep {HOLD}")
    if step(m, "late"):
        raise Failure("entries are dated a year ahead")
    m.sh("journalctl -b -u walle | grep 'the clocks have jumped: the node goes on from the former time'")
