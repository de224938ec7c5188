// Checks how the TypeScript package's verbs meet the event loop, AbortSignals and errors.

import { deepEqual, equal, match, ok, rejects, throws } from "node:assert/strict";
import { once } from "node:events";
import { createRequire } from "node:module";
import { after, suite, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { type Claim, Client, formatPosition, type Job, Park, parsePosition, Postpone, Stopped } from "walle-client";
import { startNode } from "walle-client/testing";

const node = await startNode();
const client = new Client(node.url, { warn: () => {}, info: () => {} });
const value = async (sql: string): Promise<unknown> => Object.values((await client.query(sql))[0])[0];
const fill = (name: string, count: number, options: string): Promise<unknown> => client.execute(`
  CREATE STREAM ${name} (n int) WITH (writers = 'any'); CREATE CONSUMER ${name} ON ${name} WITH (${options});
  INSERT INTO ${name} SELECT generate_series(1, ${count})`);

void suite("verbs", { concurrency: true }, () => {
  after(() => (client.close(), node.close()));

  void test("a stopped replay throws only inside a leader", async () => {
    await client.execute("CREATE STREAM invoices (n int)");
    await client.lead("invoices", (claim) => claim.append([{ n: 1 }, { n: 2 }]));
    async function replay(stop: AbortController, stopAt: bigint): Promise<void> {
      for await (const { entryId } of client.follow("invoices", { wait: false, signal: stop.signal })) {
        if (entryId === stopAt) stop.abort();
      }
    }
    await replay(new AbortController(), 1n);
    const stop = new AbortController();
    let stopped!: Promise<void>;
    await client.lead("invoices", async () => {
      await replay(new AbortController(), 2n); // it is whole
      await (stopped = replay(stop, 1n));
    }, { signal: stop.signal });
    await rejects(stopped, Stopped);
  });

  void test("only its service leads a stream, and says so", async () => {
    await client.execute("CREATE STREAM seats (n int) WITH (service = 'it''s')");
    await rejects(client.lead("seats", () => {}), /only service/);
    const lines: string[] = [];
    const own = new Client(node.url, { info: (line) => lines.push(line) });
    await own.lead("seats", (claim) => claim.append({ n: 1 }), { service: "it's" }).finally(() => own.close());
    deepEqual(lines, [
      'walle: now the leader of "seats", in term 1',
      'walle: no longer the leader of "seats": it was resigned',
    ]);
  });

  void test("a deposed leader's aborted request ends only its reign", async () => {
    await client.execute("CREATE STREAM crown");
    let deposed = false;
    async function leader(claim: Claim): Promise<void> {
      if (deposed) throw new Error("a bug");
      const rival = client.execute("SET lock_timeout = 0; CLAIM STREAM crown FORCE");
      await Promise.all([once(claim.signal, "abort"), rival]);
      deposed = true;
      throw new Error("socket hang up");
    }
    await rejects(client.lead("crown", leader, { leaseMs: 1000 }), /a bug/);
  });

  void test("results are reported between handlers that compute", async () => {
    await fill("images", 3, "readers = 'any'");
    const steps: string[] = [];
    await client.work("images", async () => {
      await Promise.resolve();
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
      steps.push("job");
      setImmediate(() => steps.push("turn"));
    }, { handlers: 3, untilEmpty: true });
    equal(steps.join(), "job,turn,job,turn,job,turn");
  });

  void test("an error that the shutdown causes uses no attempt", async () => {
    await fill("deploys", 1, "readers = 'any', max_attempts = 1");
    const stop = new AbortController();
    const wrap = (cause: unknown): Promise<never> => Promise.reject(new Error("cannot send", { cause }));
    await client.work("deploys", () => (stop.abort(), delay(1, null, stop).catch(wrap)), stop);
    const closing = new Client(node.url);
    await closing.work("deploys", () => (closing.close(), closing.query("SELECT 1")), { untilEmpty: true });
    const attempts: number[] = [];
    await client.work("deploys", (job) => attempts.push(job.attempt), { untilEmpty: true });
    deepEqual(attempts, [1]);
  });

  void test("untilEmpty waits for retries, and not for hung, parked or postponed jobs", async () => {
    await fill("mixed", 3, "readers = 'any', max_attempts = 2, retry_delay = '100ms'");
    const jobs: Job[] = [];
    await client.work("mixed", (job) => {
      jobs.push(job);
      if (job.entryId > 1n) throw job.entryId === 2n ? new Park("no") : new Postpone(3_600_000);
      return new Promise(() => {});
    }, { untilEmpty: true, timeLimitMs: 20 });
    deepEqual(jobs.map((job) => job.entryId).sort(), [1n, 1n, 2n, 3n]);
    const queue = client.queue("mixed");
    deepEqual(await queue.runNow([2, 3n]), [3n]);
    await queue.setMaxInFlight(2);
    equal(await value("SELECT max_in_flight::int FROM walle.consumers WHERE name = 'mixed'"), 2);
    await queue.setMaxInFlight(0);
    await queue.pause();
    await client.work("mixed", (job) => jobs.push(job), { untilEmpty: true });
    equal(jobs.length, 4);
    match(String(await value("SELECT worker FROM walle.deliveries WHERE consumer = 'mixed'")), /^verbs\.js@.+:\d+$/);
  });

  void test("failFast throws the handler's error, and a file may have a byte order mark", async () => {
    await fill("failing", 1, "readers = 'any', retry_for = '1d'");
    await client.execute("\uFEFF-- 100%\nSELECT 1");
    const options = { untilEmpty: true, failFast: true };
    await rejects(client.work("failing", () => Promise.reject(new RangeError("typo")), options), RangeError);
  });

  void test("a running job that is cancelled is told, and does not come again", async () => {
    await fill("running", 1, "readers = 'any', timeout = '9s'");
    const seen: unknown[] = [];
    await client.work("running", async (job) => {
      seen.push(await client.queue("running").cancel(1n, { running: true }), await job.sleep(60_000), job.cancelled);
    }, { untilEmpty: true });
    deepEqual(seen, [[1n], false, true]);
  });

  void test("untilEmpty finds a new job behind others that are not due or wanted", async () => {
    await client.execute(`CREATE STREAM plans (kind text, at timestamptz) WITH (writers = 'any');
      CREATE CONSUMER plans ON plans WITH (readers = 'any', due = 'at') WHERE kind = 'a';
      INSERT INTO plans SELECT chr(97 + n % 2), now() + interval '1 day' FROM generate_series(1, 5000) AS n`);
    const { entryId } = await client.publish("plans", { kind: "a" });
    const done: bigint[] = [];
    await client.work("plans", (job) => done.push(job.entryId), { untilEmpty: true });
    deepEqual(done, [entryId]);
  });

  void test("consume stores the position before a handler's error", async () => {
    await fill("ledger", 100, "lease = '1h'");
    const seen: number[] = [];
    const consume = (failAt: number): Promise<void> => client.consume<{ n: number }>("ledger", ({ row }) =>
      row.n === failAt ? client.query("SELECT 1", [], { timeoutMs: 0 }) : seen.push(row.n), { untilEmpty: true });
    await rejects(consume(50), { name: "Unavailable" });
    await consume(0);
    deepEqual(seen, Array.from({ length: 100 }, (_, i) => i + 1));
  });

  void test("execute returns warnings, leaves no state, and repeats no change", async () => {
    await fill("old", 2, "readers = 'one'");
    const { rows, warnings } = await client.execute("SET strict = off; TRIM STREAM old TO 2; SELECT 1 AS n");
    deepEqual(rows, [{ n: 1 }]);
    match(warnings[0].message, /consumer/);
    equal(await value("SELECT current_setting('strict')"), "on");
    await rejects(client.consume("old", () => {}), { name: "Trimmed" });
    await rejects(client.execute("BEGIN; INSERT INTO old VALUES (3)"), /no COMMIT/);
    const dies = "SELECT pg_terminate_backend(pg_backend_pid()), pg_sleep(60)";
    await rejects(client.execute(`BEGIN; INSERT INTO old VALUES (4); COMMIT; ${dies}`), { name: "UnknownOutcome" });
    deepEqual(await value("SELECT array_agg(n) FROM old"), [2, 4]);
    await rejects(client.query("SELECT $$'$$; INSERT INTO old VALUES (5); SELECT $$'$$"), TypeError);
    await rejects(client.query("SELECT $1, $2", [1]), { code: "08P01" });
  });

  void test("a former definition keeps the longer retention, and says so", async () => {
    await client.query("CREATE OR ALTER STREAM mails (id text) WITH (retention = '1d')");
    await client.query("CREATE OR ALTER STREAM mails (id text) WITH (retention = '90d')");
    const definition = "CREATE OR ALTER STREAM mails (id text, kind text) WITH (retention = '1d')";
    match(JSON.stringify(await client.query(`EXPLAIN ${definition}`)), /kind/);
    match(JSON.stringify((await client.execute(definition)).warnings), /retention/);
    deepEqual(await client.query("SELECT kind FROM mails"), []);
  });

  void test("a position passes through text", () => {
    const position = { entryId: 2n ** 62n, term: 3n, stream: -5n };
    deepEqual(parsePosition(formatPosition(position)), position);
    for (const text of ["", "1:2", "-1:2:3", `${2n ** 63n}:1:1`]) throws(() => parsePosition(text), SyntaxError);
  });

  void test("require and import get the same classes", () => {
    ok((createRequire(import.meta.url)("walle-client") as { Park: unknown }).Park === Park);
  });

  void test("a test node says why it does not start", () => rejects(startNode({ program: "./none" }), /\.\/none/));
});
