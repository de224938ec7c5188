"""query and execute."""

import asyncio
import signal
from unittest import mock

from scene import Scene, until

import walle


class Statements(Scene):
    async def test_execute_returns_warnings(self):
        self.create()
        result = await self.aio.execute(
            f"SET strict = off; INSERT INTO {self.name} VALUES (7); COMMIT; SELECT 1 AS one"
        )
        self.assertEqual(result.rows, [{"one": 1}])
        self.assertEqual(["no transaction" in warning.message for warning in result.warnings], [True])
        self.assertEqual((await self.aio.execute("SHOW strict")).rows, [{"strict": "on"}])
        self.assertRaisesRegex(walle.Error, "no COMMIT", self.sql, "BEGIN; INSERT INTO @ VALUES (8)")
        self.assertEqual(self.sql("SELECT n FROM @"), [(7,)])

    def test_create_or_alter(self):
        define = f"CREATE OR ALTER STREAM {self.name} (n int) WITH (retention = '90d')"
        self.client.query(define.replace("90d", "1d"))
        result = self.client.execute(f"{define};\n-- it's a file\nCREATE OR ALTER CONSUMER {self.name} ON {self.name};")
        self.assertEqual(result, ([], []))
        self.assertIn("ADD COLUMN", str(self.client.query("EXPLAIN " + define.replace("n int", "n int, m int"))))
        [warning] = self.client.execute(define.replace("90d", "1d")).warnings
        self.assertIn("ALTER STREAM", warning.hint)
        with self.assertLogs("walle"):
            self.client.query(define.replace("90d", "1d"))

    def test_execute_repeats_no_insert(self):
        self.create()
        sql = "BEGIN; INSERT INTO @ VALUES (1); COMMIT; SELECT pg_terminate_backend(pg_backend_pid()), pg_sleep(60)"
        self.assertRaises(walle.UnknownOutcome, self.sql, sql)
        self.assertEqual(self.sql("SELECT n FROM @"), [(1,)])

    def test_prompt_answer_needs_no_thread(self):
        self.client.query("SELECT 1")
        with mock.patch("threading.Thread", side_effect=AssertionError), mock.patch("walle._session.PROBE_AFTER", 60):
            self.assertEqual(self.client.query("SELECT 2 AS n"), [{"n": 2}])

    def test_signal_leaves_no_busy_session(self):
        client = self.enterContext(walle.Client(self.url))
        client.query("SELECT 1")
        previous = signal.signal(signal.SIGALRM, signal.default_int_handler)
        self.addCleanup(signal.signal, signal.SIGALRM, previous)
        with self.assertRaises(KeyboardInterrupt):
            signal.setitimer(signal.ITIMER_REAL, 0.5)
            client.query("SELECT pg_sleep(3600)", timeout=3600)
        until(lambda: self.sessions() == 0)
        self.assertEqual(client.query("SELECT 2 AS n"), [{"n": 2}])

    async def test_cancelled_queries_free_their_sessions(self):
        queries = asyncio.gather(*(self.aio.query("SELECT pg_sleep(3600)", timeout=3600) for _ in range(40)))
        await asyncio.to_thread(until, lambda: self.sessions() == 16)
        with self.assertRaises(walle.Unavailable):
            await self.aio.query("SELECT 1", timeout=0.01)
        await self.cancel(queries)
        self.assertEqual(await self.aio.query("SELECT %s AS n", 1), [{"n": 1}])


class Files(Scene):
    def test_text_of_a_file(self):
        self.assertEqual(self.sql("\ufeff-- 100% sure\nSELECT 7 % 4 AS a, '5%' AS b, '%%' AS c"), [(3, "5%", "%")])
        self.assertEqual(self.client.execute("SELECT %s AS n /* 5%s */ -- 9%", 1).rows, [{"n": 1}])

    def test_definitions_of_production(self):
        self.sql("CREATE OR ALTER STREAM @ WITH (regions = '{eu}', replicas = 5); ALTER STREAM @ OWNER TO shop")
        self.assertEqual(self.sql("SELECT tableowner FROM pg_tables WHERE tablename = '@'"), [("shop",)])
