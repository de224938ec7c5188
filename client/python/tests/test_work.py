"""Workers, their controls, and the one reader of a consumer."""

import asyncio
import threading
from contextlib import suppress

from scene import PATIENCE, Scene

import walle


class Work(Scene):
    def test_threads_are_reused(self):
        self.jobs(60)
        threads = []
        self.client.work(self.name, lambda _: threads.append(threading.current_thread()), handlers=4, until_empty=True)
        self.assertEqual(len(threads), 60)
        self.assertLessEqual(len(set(threads)), 4)

    def test_hung_handlers_are_replaced(self):
        self.jobs(2)
        release, jobs = threading.Event(), []
        self.addCleanup(release.set)
        self.client.work(self.name, lambda job: (jobs.append(job), release.wait()), time_limit=0.05, until_empty=True)
        self.assertEqual(self.deliveries("error"), [("the handler has exceeded its time limit of 0.05s",)] * 2)
        self.assertEqual([job.active for job in jobs], [False, False])
        self.assertRegex(self.deliveries("worker")[0][0], r".+@.+:\d+$")

    async def test_time_limit_cancels_the_task(self):
        self.jobs(1)
        cancelled = asyncio.Event()

        async def hang(_):
            with suppress(asyncio.CancelledError):
                await asyncio.Future()
            cancelled.set()

        await self.aio.work(self.name, hang, time_limit=0.3, until_empty=True)
        await cancelled.wait()
        self.assertEqual(self.deliveries("state"), [("parked",)])

    def test_stopped_query_uses_no_attempt(self):
        self.jobs(1)
        stop = threading.Event()
        self.client.work(self.name, lambda _: (stop.set(), self.client.query("SELECT 1", stop=stop)), stop=stop)
        self.assertEqual(self.sql("RECEIVE delivery.attempt FROM @"), [(1,)])

    async def test_cancelled_worker_finishes_its_jobs(self):
        self.jobs(100)
        started, finish = asyncio.Barrier(101), asyncio.Event()

        async def handle(_):
            await started.wait()
            await finish.wait()

        threads = threading.active_count()
        worker = asyncio.create_task(self.aio.work(self.name, handle, handlers=100, grace=PATIENCE))
        await started.wait()
        self.assertLess(threading.active_count(), threads + 10)
        asyncio.get_running_loop().call_later(0.1, finish.set)
        await self.cancel(worker)
        self.assertEqual(self.deliveries("*"), [])

    def test_end_of_the_loop_uses_no_attempt(self):
        self.jobs(1)

        async def main():
            started = asyncio.Event()
            self.worker = asyncio.create_task(self.aio.work(self.name, lambda _: started.set() or asyncio.Future()))
            await started.wait()

        asyncio.run(main())
        self.assertEqual(self.sql("RECEIVE delivery.attempt FROM @"), [(1,)])

    async def test_queue_controls(self):
        self.jobs(3)
        queue, seen = self.aio.queue(self.name), []

        async def handle(job):
            seen.append(job.entry_id)
            raise walle.Postpone(3600) if job.entry_id == 1 else walle.Park()

        await queue.pause()
        await self.aio.work(self.name, handle, until_empty=True)
        self.assertEqual(self.client.queue(self.name).cancel(*[3] * 10001), [3])
        await queue.resume()
        await self.aio.work(self.name, handle, until_empty=True)
        self.assertEqual((await queue.run_now(1, 2), await queue.retry(1, 2), await queue.cancel()), ([1], [2], []))
        await self.aio.work(self.name, handle, until_empty=True)
        self.assertEqual(seen, [1, 2, 1, 2])
        for limit in 5, 0:
            await queue.set_max_in_flight(limit)
            self.assertEqual(self.sql("SELECT max_in_flight FROM walle.consumers WHERE name = '@'"), [(limit or None,)])

    async def test_consume_keeps_its_position(self):
        self.create()
        self.fill(300)
        self.sql("CREATE CONSUMER @ ON @ WITH (lease = '1h')")
        seen, stuck = [], asyncio.Event()

        def fail(entry):
            if entry.entry_id == 100:
                raise KeyError
            seen.append(entry.position)

        async def hang(entry):
            if entry.entry_id == 200:
                stuck.set()
                await entry.sleep(3600)
            seen.append(entry.position)

        self.assertRaises(KeyError, self.client.consume, self.name, fail)
        reader = asyncio.create_task(self.aio.consume(self.name, hang))
        await stuck.wait()
        await self.cancel(reader)
        self.client.consume(self.name, lambda entry: seen.append(entry.position), until_empty=True)
        self.assertEqual(seen, [entry.position for entry in self.client.follow(self.name, wait=False)])
        self.fill(2)
        self.sql("TRIM STREAM @ TO 302")
        self.assertRaises(walle.Trimmed, self.client.consume, self.name, fail)

    def test_consume_repeats_after_a_lost_session(self):
        self.create()
        self.fill(2)
        self.sql("CREATE CONSUMER @ ON @")
        seen = []

        def handle(entry):
            seen.append(entry.entry_id)
            if seen == [1]:
                self.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = '@'")
                entry.sleep(PATIENCE)

        self.client.consume(self.name, handle, name=self.name, lease=3, until_empty=True)
        self.assertEqual(seen, [1, 1, 2])


class Ending(Scene):
    def test_fail_fast(self):
        self.jobs(1, "retry_for = '1d'")
        with self.assertRaisesRegex(KeyError, "emial"):
            self.client.work(self.name, lambda job: job.row["emial"], until_empty=True, fail_fast=True)

    async def test_cancel_running(self):
        self.jobs(1, "timeout = '9s'")
        seen = []

        async def handle(job):
            try:
                await self.aio.queue(self.name).cancel(1, running=True)
                await asyncio.Future()
            finally:
                seen.append(job.cancelled)

        await self.aio.work(self.name, handle, until_empty=True)
        self.assertEqual(seen, [True])
