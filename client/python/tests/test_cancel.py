"""How async functions end when their lease does, or their event loop."""

import asyncio
from contextlib import suppress
from unittest.mock import patch

from scene import Scene


class Cancel(Scene):
    cleaned = False

    async def clean_up(self):
        await asyncio.sleep(0.2)  # several ticks of the supervisor
        self.cleaned = True

    def end_loop_during(self, verb, function):
        """asyncio.run cancels all tasks that are left, and so the function's task too."""

        async def main():
            started = asyncio.Event()
            self.task = asyncio.create_task(verb(self.name, lambda _: started.set() or function()))
            await started.wait()

        asyncio.run(main())

    def test_interrupted_job_comes_again(self):
        self.jobs(1)

        async def swallow():
            with suppress(asyncio.CancelledError):
                await asyncio.Future()

        async def convert():
            await swallow()
            raise ConnectionAbortedError

        for handler in swallow, convert:
            self.end_loop_during(self.aio.work, handler)
            [(attempt, receipt)] = self.sql("RECEIVE delivery.attempt, delivery.receipt FROM @ WAIT '1s'")
            self.assertEqual(attempt, 1)
            self.client.execute(f"POSTPONE CONSUMER {self.name} RECEIPTS %s::text[]", [receipt])

    def test_clean_up_at_the_end_of_the_loop(self):
        self.sql("CREATE STREAM @ (n int)")

        async def lead():
            try:
                await asyncio.Future()
            finally:
                await self.clean_up()

        self.end_loop_during(self.aio.lead, lead)
        self.assertTrue(self.cleaned)

    async def test_clean_up_after_a_stop(self):
        self.sql("CREATE STREAM @ (n int)")
        stop = asyncio.Event()

        async def lead(claim):
            while claim.active:
                stop.set()
            await self.clean_up()

        await self.aio.lead(self.name, lead, stop=stop)
        self.assertTrue(self.cleaned)

    def drop_under(self, claim):
        """Drop the stream without waiting for the lease, which needs the claim's token."""
        token = claim._lease._candidate.token
        self.sql(f"CLAIM STREAM @ WITH (token = '{token}', attempt = 1000, lease = '60s'); DROP STREAM @")

    async def test_clean_up_after_a_failed_append(self):
        self.sql("CREATE STREAM @ (n int)")
        stop = asyncio.Event()

        async def lead(claim):
            self.drop_under(claim)
            try:
                await claim.append({"n": 1})
            finally:
                stop.set()
                await self.clean_up()

        await self.aio.lead(self.name, lead, lease=60, stop=stop)
        self.assertTrue(self.cleaned)

    async def test_hung_clean_up_is_cancelled(self):
        self.sql("CREATE STREAM @ (n int)")
        stop, hung = asyncio.Event(), asyncio.Future()

        async def lead(claim):
            while claim.active:
                stop.set()
            await hung

        with patch("walle._tasks.CLEAN_UP_TIME", 0.1):
            await self.aio.lead(self.name, lead, stop=stop)
        self.assertTrue(hung.cancelled())

    async def test_other_task_delays_no_cancellation(self):
        self.sql("CREATE STREAM @ (n int)")
        stop, serving = asyncio.Event(), asyncio.Future()

        async def lead(claim):
            stop.set()
            await asyncio.gather(claim.sleep(0), serving)

        with patch("walle._tasks.CLEAN_UP_TIME", float("inf")):
            await self.aio.lead(self.name, lead, stop=stop)
        self.assertTrue(serving.cancelled())

    async def test_deposed_leader_with_a_task_group(self):
        self.sql("CREATE STREAM @ (n int)")
        terms = []

        async def lead(claim):
            terms.append(claim.term)
            if len(terms) == 1:
                self.drop_under(claim)
                self.sql("CREATE STREAM @ (n int)")
                async with asyncio.TaskGroup() as group:
                    group.create_task(claim.append({"n": 1}))

        await self.aio.lead(self.name, lead, lease=60)
        self.assertEqual(len(terms), 2)
