"""Followers share connections, yet each gets exactly its own entries."""

import asyncio
import gc
import multiprocessing
import pickle
import resource
import socket
import threading
import tracemalloc
from concurrent import futures
from datetime import UTC, datetime
from uuid import UUID

from scene import PATIENCE, Scene, until

import walle


async def take(follower, count):
    return [(await anext(follower)).entry_id for _ in range(count)]


class Follow(Scene):
    async def test_followers_share_sessions(self):
        self.create("k int, doc jsonb", key="k")
        threads = threading.active_count()

        async def visit(key):
            async for entry in self.aio.follow(self.name, key=key):
                return entry.row["k"], entry.row["doc"]["a"].pop()  # nobody else may notice that

        visitors = asyncio.gather(*(visit(str(i % 10)) for i in range(60)))
        await self.feed_waits(0)
        self.assertLessEqual(self.sessions(), 5)
        self.assertLess(threading.active_count(), threads + 10)
        await self.aio.publish(self.name, *({"k": k, "doc": {"a": [k]}} for k in range(10)))
        self.assertEqual(await visitors, [(i % 10, i % 10) for i in range(60)])

    async def test_slow_follower_catches_up(self):
        self.create("body text")
        slow, quick = self.aio.follow(self.name), self.aio.follow(self.name)
        first = asyncio.gather(take(slow, 1), take(quick, 1))
        await self.feed_waits(0)
        self.fill(1)
        await first
        self.sql(*["INSERT INTO @ SELECT repeat('x', 600000) FROM generate_series(1, 5)"] * 4)  # exceeds the window
        for follower in quick, slow:
            self.assertEqual(await take(follower, 20), list(range(2, 22)))
        self.fill(1)
        self.assertEqual(await take(slow, 1), [22])

    async def test_followers_join_a_busy_stream(self):
        self.create(key="n")
        followers = []
        for _ in range(15):
            everything, one_key = self.aio.follow(self.name), self.aio.follow(self.name, key=2)
            followers.append(asyncio.gather(take(everything, 180), take(one_key, 60)))
            for _ in range(4):
                await self.aio.publish(self.name, {"n": 1}, {"n": 2}, {"n": 3})
        self.assertEqual(await asyncio.gather(*followers), [[list(range(1, 181)), list(range(2, 181, 3))]] * 15)

    async def test_trim_spares_a_quiet_key(self):
        self.create(key="n")
        self.fill(3)
        quiet = asyncio.create_task(take(self.aio.follow(self.name, key=1), 2))
        await self.feed_waits(3)
        self.sql("INSERT INTO @ VALUES (2), (2)")
        await self.feed_waits(5)
        self.sql("ALTER STREAM @ SET (expiring_keys)", "TRIM STREAM @ TO 5", "INSERT INTO @ VALUES (1)")
        self.assertEqual(await quiet, [1, 6])
        with self.assertRaises(walle.Trimmed):  # although the feed still has the entry
            await anext(self.aio.follow(self.name, walle.Position(3)))

    async def test_keys_are_converted(self):
        summer, winter = (datetime(2030, 10, 27, hour, 30, tzinfo=UTC) for hour in (0, 1))
        self.aio = await self.enterAsyncContext(walle.AsyncClient(self.url + "&options=-cTimeZone%3DEurope/Berlin"))
        keys = {"uuid": (UUID(int=2), "A" * 32), "numeric(4,2)": (1, "NaN"), "timestamptz": (summer, winter)}
        keys |= {"bytea": (b"A", r"\x41"), "text": ("", 0)}
        for column, (other, key) in keys.items():
            self.name += "x"
            self.create(f"k {column}", key="k")
            self.client.publish(self.name, {"k": other}, {"k": key})
            found = asyncio.create_task(take(self.aio.follow(self.name, key=key), 2))
            await self.feed_waits(2)
            self.client.publish(self.name, {"k": other}, {"k": key})
            self.assertEqual(await found, [2, 4])

    def test_process_with_many_open_files(self):
        resource.setrlimit(resource.RLIMIT_NOFILE, [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
        for _ in range(1024):
            self.enterContext(socket.socket())
        self.create()
        self.fill(1)
        self.assertEqual(next(self.client.follow(self.name)).row, {"n": 1})

    async def test_errors_stay_with_their_followers(self):
        self.create(key="n")
        self.fill(3)
        options = [{"key": "x"}, {"key": 2}, {"after": (9,)}, {}, {"after": (1, 99)}, {"after": (2,)}] * 5
        calls = (take(self.aio.follow(self.name, **option), 1) for option in options)
        results = await asyncio.gather(*calls, return_exceptions=True)
        found = [result[0] if isinstance(result, list) else type(result).__name__ for result in results]
        self.assertEqual(found, ["InvalidTextRepresentation", 2, "Diverged", 1, "Diverged", 3] * 5)

    def test_fork_continues_a_follower(self):
        self.create()
        self.fill(1)
        follower = self.client.follow(self.name)
        next(follower)
        self.fill(1)
        child = multiprocessing.get_context("fork").Process(target=next, args=[follower], daemon=True)
        child.start()
        child.join(PATIENCE)
        self.assertEqual(child.exitcode, 0)

    def test_dropped_client_keeps_no_session(self):
        self.create()
        gc.disable()
        self.addCleanup(gc.enable)
        self.assertEqual(list(walle.Client(self.url).follow(self.name, wait=False)), [])
        until(lambda: not self.sessions())

    def test_key_is_not_cut(self):
        self.create("k varchar(1)", key="k")
        self.fill(1)
        self.assertEqual(list(self.client.follow(self.name, key="12", wait=False)), [])

    async def test_waiting_follower_ends(self):
        self.create()
        with self.assertRaisesRegex(walle.Error, "has no key"):
            await anext(self.aio.follow(self.name, key=1))
        leaving, staying = (asyncio.create_task(take(self.aio.follow(self.name), 1)) for _ in range(2))
        await self.feed_waits(0, followers=2)
        await self.cancel(leaving)
        self.sql("DROP STREAM @")
        with self.assertRaises(walle.Diverged):
            await staying

    def test_large_entries_after_small_ones(self):
        self.create("body text")
        self.fill(100)
        self.sql(*["INSERT INTO @ SELECT repeat('x', 1000000) FROM generate_series(1, 3)"] * 7)
        tracemalloc.start()
        self.addCleanup(tracemalloc.stop)
        self.assertEqual(sum(1 for _ in self.client.follow(self.name, wait=False)), 121)
        self.assertLess(tracemalloc.get_traced_memory()[1], 12e6)

    def test_turn_begins_at_once(self):
        self.create()
        self.fill(1)
        threads = self.client._resources().feeds.threads
        submit = threads.submit
        threads.submit = lambda turn: futures.wait([submit(turn)], 0.02)  # the new thread runs before its caller
        self.assertEqual(next(self.client.follow(self.name)).entry_id, 1)

    def test_columns_change_between_pages(self):
        self.create("r int, body bytea")
        self.sql("INSERT INTO @ SELECT g, repeat('x', 1100000)::bytea FROM generate_series(1, 7) g")  # a page each
        follower = self.client.follow(self.name, wait=False)
        self.assertEqual([next(follower).row["r"], next(follower).row["r"]], [1, 2])
        for change, row in [
            ("ADD x real DEFAULT 0.1", {"r": 3, "x": 0.1}),
            ("DROP x", {"r": 4}),
            ('RENAME r TO "a%s"', {"a%s": 5}),
            ("ADD at_end int", {"a%s": 6, "at_end": None}),
            ('ALTER "a%s" TYPE bigint', {"a%s": 7, "at_end": None}),
        ]:
            self.sql(f"ALTER STREAM @ {change}")
            self.assertEqual(next(follower).row, {**row, "body": b"x" * 1100000})

    def test_many_columns(self):
        self.create(", ".join(f"c{i} text" for i in range(1590)))
        self.fill(1)
        self.assertEqual(next(self.client.follow(self.name)).row["c0"], "1")

    def test_stored_positions(self):
        position = walle.Position(2**63 - 1, 2, -3)
        self.assertEqual(walle.Position.decode(position.encode()), position)
        for text in "", "1:2", "-1:2:3", f"{2**63}:0:0", "1:2:3\n":
            self.assertRaises(ValueError, walle.Position.decode, text)
        self.assertIs(pickle.loads(b"cwalle._follow\nPosition\n."), walle.Position)  # as release 0.5 has named it
