"""The adapter of Python's AsyncClient: see ../doc.go. SIGTERM cancels its task."""

import asyncio
import os
import signal
import sys

import walle

url, verb, name, *args = sys.argv[1:]
client = walle.AsyncClient(url)


def say(*words: object) -> None:
    print(*words, flush=True)


def report(error: Exception) -> None:
    say("error", getattr(error, "sqlstate", None) or type(error).__name__, repr(error))


async def append(lines: asyncio.StreamReader, claim: walle.AsyncClaim | None = None) -> None:
    async for line in lines:
        k, n, *flags = line.decode().split()
        row = {"k": k, "n": int(n)}
        for version in filter(str.isdigit, flags):
            row["version"] = int(version)
        try:
            if claim:
                say("appended", await claim.append(row))
            else:
                say("published", (await client.publish(name, row, idempotent="idempotent" in flags)).entry_id)
        except asyncio.CancelledError:
            say("error UnknownOutcome")  # which is what a cancelled append means
            raise
        except Exception as error:  # noqa: BLE001
            report(error)


async def lead(lines: asyncio.StreamReader, claim: walle.AsyncClaim) -> None:
    say("leading", claim.tail, claim.term)
    try:
        await append(lines, claim)
    finally:
        say("deposed")


async def handle(job: walle.AsyncJob) -> None:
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
    try:
        await asyncio.sleep(job.row["n"] / 1000)
    except asyncio.CancelledError:
        say("interrupted", k)
        raise
    say("finished", k)


async def main() -> None:
    loop, task, lines = asyncio.get_running_loop(), asyncio.current_task(), asyncio.StreamReader()
    assert task
    loop.add_signal_handler(signal.SIGTERM, task.cancel)
    await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    match verb:
        case "publish":
            await append(lines)
        case "lead":
            await client.lead(name, lambda claim: lead(lines, claim), lease=int(args[0]) / 1000)
        case "follow":
            async for e in client.follow(name, walle.Position(*map(int, args)) if args else None):
                say("entry", e.entry_id, e.row["k"], e.row["n"], e.position.term, e.position.stream)
        case "work":
            await client.work(name, handle, handlers=4, grace=2)


try:
    asyncio.run(main())
except asyncio.CancelledError:
    say("stopped")
except Exception as failure:  # noqa: BLE001
    report(failure)
