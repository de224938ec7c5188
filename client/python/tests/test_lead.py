"""Leaders, their replays, and their observers."""

import asyncio
import threading

import psycopg
from scene import Scene


class Lead(Scene):
    async def test_stopped_replay(self):
        self.sql("CREATE STREAM @ (n int)")
        self.client.lead(self.name, lambda claim: claim.append({"n": 1}, {"n": 2}))
        stop, ends = threading.Event(), []

        def replay(_):
            for _ in self.client.follow(self.name, wait=False, stop=stop):
                stop.set()
            ends.append("quietly")

        async def replay_async(_):
            async for _ in self.aio.follow(self.name, wait=False, stop=stop):
                stop.set()
            ends.append("quietly")

        for leaders_stop in stop, None:
            self.client.lead(self.name, replay, stop=leaders_stop)
            stop.clear()
            await self.aio.lead(self.name, replay_async, stop=leaders_stop)
            stop.clear()
        self.assertEqual(ends, [])
        replay(None)
        await replay_async(None)
        self.assertEqual(ends, ["quietly"] * 2)

    async def test_service(self):
        self.sql("CREATE STREAM @ (n int) WITH (service = 'it''s 100%')")
        for service in "", "other":
            with self.assertRaisesRegex(psycopg.errors.ObjectNotInPrerequisiteState, "only service"):
                self.client.lead(self.name, print, service=service)

        def move_and_append(claim):
            with claim._turn:
                claim._session.close()
            claim.append({"n": 1})

        with self.assertLogs("walle", "INFO") as logs:
            self.client.lead(self.name, move_and_append, service="it's 100%")
        self.assertEqual(
            [line for line in logs.output if "the leader" in line],
            [
                "INFO:walle:now the leader of 'service', in term 1",
                "INFO:walle:no longer the leader of 'service': it was resigned",
            ],
        )
        await self.aio.lead(self.name, lambda claim: claim.append({"n": 2}), service="*")
        self.assertEqual(self.sql("SELECT n FROM @"), [(1,), (2,)])

    async def test_observe_a_cancelled_leader(self):
        self.sql("CREATE STREAM @ (n int)")
        leaders, terms = self.aio.observe(self.name), asyncio.Queue()

        async def lead(claim):
            terms.put_nowait(claim.term)
            await asyncio.Future()

        self.assertIsNone(await anext(leaders))
        leading = asyncio.create_task(self.aio.lead(self.name, lead, lease=3600))
        leader = await anext(leaders)
        self.assertEqual((leader.term, leader.node), (await terms.get(), "n1"))
        self.assertRegex(leader.name, r".+@.+:\d+$")
        await self.cancel(leading)
        self.assertIsNone(await anext(leaders))

    async def test_error_of_a_deposed_leader(self):
        self.sql("CREATE STREAM @ (n int)")
        terms = []

        async def lead(claim):
            terms.append(claim.term)
            if len(terms) > 1:
                raise KeyError
            try:
                self.sql("CLAIM STREAM @ FORCE")
                await asyncio.Future()
            finally:
                raise ConnectionAbortedError

        with self.assertRaises(KeyError):
            await self.aio.lead(self.name, lead, lease=1)
