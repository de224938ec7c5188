"""The adapter of the Python package: see ../doc.go."""

import asyncio
import os
import queue
import sys
import threading
from contextlib import suppress

import walle

url, verb, name, *args = sys.argv[1:]
client, stop = walle.Client(url), walle.stop_on_signals()
lines: queue.Queue[str] = queue.Queue()


def say(*words: object) -> None:
    os.write(1, (" ".join(map(str, words)) + "\n").encode())


def report(error: Exception) -> None:
    say("error", getattr(error, "sqlstate", None) or type(error).__name__, repr(error))


def append(line: str, claim: walle.Claim | None = None) -> None:
    k, n, *flags = line.split()
    row = {"k": k, "n": int(n)}
    for version in filter(str.isdigit, flags):
        row["version"] = int(version)
    try:
        if claim:
            say("appended", claim.append(row))
        else:
            say("published", client.publish(name, row, idempotent="idempotent" in flags).entry_id)
    except Exception as error:  # noqa: BLE001
        report(error)


def read_input() -> None:
    with open(0, "rb", buffering=0) as source:
        for line in source:
            lines.put(line.decode())


def lead(claim: walle.Claim) -> None:
    say("leading", claim.tail, claim.term)
    while claim.active:
        with suppress(queue.Empty):
            append(lines.get(timeout=0.02), claim)
    say("deposed")


def handle(job: walle.Job) -> None:
    k = job.row["k"]
    say("job", k, job.attempt, job.entry_id)
    match k:
        case "fail":
            raise ValueError("bad \0\udcff '%s $1 bytes" + "é" * 5000)
        case "park":
            raise walle.Park("hopeless")
        case "postpone":
            raise walle.Postpone(0.2)
        case "crash":
            os._exit(1)
    spend(job)


def consume(entry: walle.Delivery) -> None:
    say("entry", entry.entry_id)
    spend(entry)


def spend(task: walle.Job | walle.Delivery) -> None:
    if not task.sleep(task.row["n"] / 1000):
        say("interrupted", task.row["k"])
        raise InterruptedError
    say("finished", task.row["k"])


async def crowd(count: int, term: int, last: int) -> None:
    shared, resumed = walle.AsyncClient(url), set[int]()

    async def page(key: int) -> None:
        entries = shared.follow(name, walle.Position(key, term), key=key)
        for version in range(2, last + 2):
            row = (await anext(entries)).row
            assert (row["n"], row["version"]) == (key, version)
            if version == last:
                resumed.add(key)
                if len(resumed) == count:
                    say("resumed")

    await asyncio.gather(*map(page, range(1, count + 1)))


def follow_silently(after: int) -> None:
    with suppress(Exception):
        list(client.follow(name, walle.Position(after), stop=stop))


def follow(after: walle.Position | None, key: str | None = None) -> None:
    if second := os.getenv("SECOND_FOLLOWER"):
        threading.Thread(target=follow_silently, args=[int(second)], daemon=True).start()
    entries = client.follow(name, after, stop=stop) if key is None else client.follow(name, after, key=key, stop=stop)
    for e in entries:
        say("entry", e.entry_id, e.row["k"], e.row["n"], e.position.term, e.position.stream)


try:
    match verb:
        case "publish":
            for text in sys.stdin:
                append(text)
        case "lead":
            threading.Thread(target=read_input, daemon=True).start()
            client.lead(name, lead, lease=int(args[0]) / 1000, stop=stop)
        case "follow":
            follow(walle.Position(*map(int, args)) if args else None)
        case "key":
            follow(None, args[0])
        case "crowd":
            asyncio.run(crowd(*map(int, args)))
        case "observe":
            for leader in client.observe(name, stop=stop):
                say(f"leader {leader.term}" if leader else "nobody")
        case "consume":
            client.consume(name, consume, lease=3, stop=stop)
        case "queue":
            for control, *ids in map(str.split, sys.stdin):
                say("changed", len(getattr(client.queue(name), control)(*map(int, ids)) or ()))
        case "work":
            client.work(name, handle, handlers=4, grace=2, time_limit=int(args[0]) / 1000 if args else None, stop=stop)
    say("stopped")
except Exception as failure:  # noqa: BLE001
    report(failure)
