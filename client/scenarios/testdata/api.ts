// Checks what only the TypeScript package has: its values, arguments and concurrent calls.

import { deepEqual, rejects, throws } from "node:assert/strict";
import { once } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import { Client, Decimal, NotLeader, type Claim, type Job, type Row, Unavailable } from "walle-client";

const client = new Client("", { warn: () => {} });
async function read(stream: string): Promise<Row[]> {
  const found = [];
  for await (const entry of client.follow(stream, { wait: false })) found.push(entry.row);
  return found;
}
deepEqual(await client.query("SELECT current_setting('strict') AS strict"), [{ strict: "on" }]);
const at = "2026-03-29 02:30:00.000001"; // clocks in Berlin skip that hour
const times = await client.query(`SELECT '${at}'::timestamp AS at, ARRAY['2026-03-29'::date] AS days`);
deepEqual(times, [{ at, days: ["2026-03-29"] }]);
await client.query(`CREATE STREAM IF NOT EXISTS ts (k text, doc jsonb, raw bytea, ids bigint[], at timestamptz,
  n bigint DEFAULT 7) WITH (writers = 'any', key = 'k')`);

const common = { k: "a", raw: Buffer.from([0, 255]), ids: [2n ** 63n - 1n, null], at: `${at}+00`, n: 1n };
const rows = [[], { a: [1] }, "text", 1, null].map((doc) => ({ ...common, doc }));
deepEqual(await client.publish("ts", [...rows, { k: "b", raw: "\\x41" }]), { entryId: 6n, version: 1n });
deepEqual(await read("ts"), [
  ...rows.map((row, i) => ({ ...row, version: BigInt(i + 1) })),
  { k: "b", version: 1n, doc: null, raw: Buffer.from("\\x41"), ids: null, at: null, n: 7n },
]);

await client.query(`CREATE STREAM IF NOT EXISTS ts_times (ats timestamptz[], span interval, spans interval[])
  WITH (writers = 'any')`);
const [ats, span] = [[`${at}+00`, "infinity", "0001-01-01 00:00:00+00 BC", null], "1 mon -00:00:01.000001"];
await client.publish("ts_times", { ats: [new Date(1), ...ats], span, spans: [span] });
for await (const { row, appendedAt } of client.follow("ts_times", { wait: false })) {
  deepEqual(await client.query("SELECT 1 AS n FROM ts_times WHERE appended_at = $1", [appendedAt]), [{ n: 1 }]);
  await client.publish("ts_times", row);
}
deepEqual(await read("ts_times"), Array(2).fill({ ats: ["1970-01-01 00:00:00.001+00", ...ats], span, spans: [span] }));

await rejects(client.publish("ts", { k: "a", version: 2 }), { name: "Conflict", currentVersion: 5n });
await rejects(client.publish("ts", []), RangeError);
await rejects(client.publish("ts", { k: "a", n: 2 ** 53 }), RangeError);
await rejects(client.publish("ts", { k: "a" }, { idempotent: true }), TypeError);
await rejects(client.publish("ts", Array(65536).fill({ k: "a" })), RangeError);
await rejects(client.publish("ts", { k: { n: 1n } }), TypeError);
await rejects(client.publish("ts", { typo: 1 }), { code: "42703" });
await rejects(client.query("INSERT INTO ts VALUES ('a')"), TypeError);
await rejects(client.query("SELECT 1; INSERT INTO ts VALUES ('a')"), TypeError);
await rejects(client.query("WITH a AS (SELECT 1) INSERT INTO ts VALUES ('a')"), TypeError);
deepEqual(await client.query("-- it's one\nWITH a AS (SELECT '; INSERT' AS t) SELECT * FROM a;"), [{ t: "; INSERT" }]);
await rejects(client.query("SELECT * FROM tail('ts') LIMIT 1", [], { timeoutMs: 200 }), Unavailable);
const endless = { timeoutMs: 3_600_000, signal: AbortSignal.timeout(100) };
await rejects(client.query("SELECT * FROM tail('ts') LIMIT 1", [], endless), { name: "TimeoutError" });
await rejects(new Client("postgres:///missing").query("SELECT 1"), { code: "3D000" });
throws(() => new Client("127.0.0.1"), TypeError);

const many = Array.from({ length: 200 }, (_, i) => ({ k: String(i) }));
await Promise.all(many.map((row) => client.publish("ts", row)));
deepEqual((await read("ts")).length, 206);

await client.query("CREATE STREAM IF NOT EXISTS ts_led (k text)");
let former!: Claim;
await client.lead("ts_led", (claim) => Promise.all(many.map((row) => (former = claim).append(row))));
await rejects(former.append({ k: "late" }), NotLeader);
deepEqual(await read("ts_led"), many);

await client.query("CREATE STREAM IF NOT EXISTS ts_jobs (doc jsonb, docs json[], n numeric[]) WITH (writers = 'any')");
const id = 2n ** 63n - 1n;
const long = ["-1234567890.0123456789", String(2n ** 80n), `0.${"0".repeat(400)}1`].map((text) => new Decimal(text));
const doc = { id, long, others: [-id, 2 ** 53 - 1, 0.1 + 0.2, 6.02e23, 1e-7, `"${id}\\`, id, null] };
const exact = [doc, id].map((doc) => ({ doc, docs: ["1", [], doc, null], n: ["12345678901234567.89"] }));
await client.publish("ts_jobs", exact);
deepEqual(await read("ts_jobs"), exact);
deepEqual(await client.query("SELECT doc::text FROM ts_jobs WHERE entry_id = 2"), [{ doc: String(id) }]);

await client.query("CREATE CONSUMER IF NOT EXISTS ts_worker ON ts_jobs WITH (readers = 'any', max_attempts = 1)");
const stop = new AbortController();
function* neverRuns(): Generator {
  yield;
}
function handle(job: Job): unknown {
  if (job.entryId === 1n) return neverRuns();
  stop.abort();
  throw new Error("fetch failed", { cause: new AggregateError([new Error("refused")]) });
}
await client.work("ts_worker", handle, { signal: stop.signal });
deepEqual(await client.query("SELECT error FROM walle.deliveries WHERE consumer = 'ts_worker' ORDER BY entry_id"), [
  { error: "TypeError: the handler has not run: it must not be a generator" },
  { error: "Error: fetch failed: AggregateError: Error: refused" },
]);

// A handler that stops when it is told has not finished its job. One that has not asked has.
await client.query("CREATE CONSUMER IF NOT EXISTS ts_stopper ON ts_jobs WITH (readers = 'any')");
for (const wait of [(job: Job) => job.sleep(3_600_000), (job: Job) => once(job.signal, "abort"), () => delay(200)]) {
  const end = new AbortController();
  await client.work("ts_stopper", (job) => (end.abort(), wait(job)), { signal: end.signal, graceMs: 0 });
}
deepEqual(await client.query("SELECT unfinished::int AS n FROM walle.consumers WHERE name = 'ts_stopper'"), [{ n: 1 }]);

const unfinished = client.follow("ts", { wait: false });
await unfinished.next();
client.close();
await rejects(unfinished.next(), /closed/);
await rejects(client.query("SELECT 1"), /closed/);
