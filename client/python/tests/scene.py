"""What the tests share: one node, and for each test a client and names of its own."""

import asyncio
import logging
import unittest
from threading import Event
from time import monotonic

import walle

PATIENCE = 60

node = walle.testing.Node()
logging.getLogger("walle").addHandler(logging.NullHandler())


def until(condition):
    deadline = monotonic() + PATIENCE
    while not (result := condition()):
        assert monotonic() < deadline, "the condition does not come true"
        Event().wait(0.02)
    return result


class Scene(unittest.IsolatedAsyncioTestCase):
    def setUp(self):
        self.name = self._testMethodName[5:60]  # of the stream, the consumer, and the sessions of self.aio
        self.url = f"{node.url}&application_name={self.name}"
        self.client = self.enterContext(walle.Client(node.url))

    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)
        self.aio = await self.enterAsyncContext(walle.AsyncClient(self.url))

    def sql(self, *statements):
        """Put in the name for @, and return the last statement's rows as tuples."""
        for statement in statements:
            rows = self.client.execute(statement.replace("@", self.name)).rows
        return [tuple(row.values()) for row in rows]

    def create(self, columns="n int", key=None):
        self.sql(f"CREATE STREAM @ ({columns}) WITH (writers = 'any'{f', key = {key!r}' if key else ''})")

    def fill(self, count):
        self.sql(f"INSERT INTO @ SELECT generate_series(1, {count})")

    def jobs(self, count, options="max_attempts = 1"):
        self.create()
        self.fill(count)
        self.sql(f"CREATE CONSUMER @ ON @ WITH (readers = 'any', {options})")

    def deliveries(self, columns):
        return self.sql(f"SELECT {columns} FROM walle.deliveries WHERE consumer = '@' ORDER BY entry_id")

    def sessions(self):
        return self.sql("SELECT count(*) FROM pg_stat_activity WHERE application_name = '@'")[0][0]

    async def feed_waits(self, after, followers=1):
        """Wait until followers of self.aio depend on the shared session for the entry after this one."""
        feed = self.aio._client._resources().feeds.get(self.name)

        def waits():
            with feed.lock:
                return len(feed.waiting) >= followers and feed.window.end.entry_id == after

        await asyncio.to_thread(until, waits)

    async def cancel(self, task):
        task.cancel()
        with self.assertRaises(asyncio.CancelledError):
            await task
