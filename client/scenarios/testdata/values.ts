// Publishes every kind of JavaScript value to every type of column. Each is stored as the table says, or refused.

/// <reference lib="esnext.temporal" />

import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { Readable } from "node:stream";
import { inspect } from "node:util";
import { Client, Decimal } from "walle-client";
import { startNode } from "walle-client/testing";

process.env.TZ = "Europe/Berlin";
const node = await startNode();
const client = new Client(node.url);

const SCALARS = ["bigint", "float8", "text", "bytea", "timestamptz", "jsonb"];
if (process.argv[2] !== "sample") {
  SCALARS.push("boolean", "smallint", "integer", "real", "numeric", "varchar", "bpchar", "name", "date", "time",
    "timestamp", "interval", "json", "uuid", "oid", "jsonpath");
}
const TYPES = [...SCALARS, ...SCALARS.map((type) => `${type}[]`)];

/** The text from which PostgreSQL's cast makes the expected value, by type. Types that are left out must refuse. */
type Expected = Record<string, string | undefined>;
const hex = (text: string): string => `\\x${Buffer.from(text).toString("hex")}`;
const each = (types: string[], text?: string): Expected => Object.fromEntries(types.map((type) => [type, text]));
const json = (text?: string): Expected => each(["json", "jsonb"], text);
const texts = (text: string): Expected => ({ ...each(["text", "varchar", "bpchar", "name"], text), bytea: hex(text) });
const scalar = (text: string, asJSON?: string): Expected => ({ ...each(TYPES, text), ...texts(text), ...json(asJSON) });
const object = (text: string): Expected => ({ ...texts(text), ...json(text) });
const string = (text: string): [string, Expected] => [text, scalar(text, JSON.stringify(text))];
const time = (text: string, types: Expected): Expected => ({ ...texts(text), ...json(`"${text}"`), ...types });
const { rawJSON } = JSON as JSON & { rawJSON: (text: string) => unknown };

class Secret {
  readonly #value = 1;
  get value(): number {
    return this.#value;
  }
}
class Sealed {
  readonly #value = 1;
  open(): number {
    return this.#value;
  }
}
class Preferences {
  validate(): void {}
}
const circle: Record<string, unknown> = {};
circle.self = circle;
const bytes = new TextEncoder().encode("-1234-");
const LOST = [new Blob(["a"]), new Map([[1, 2]]), new Set([1]), new WeakMap(), Promise.resolve(1), /a/, new Error("a"),
  new URLSearchParams("a=1"), new Response("a"), Readable.from("a"), [1].values(), new Secret(), Symbol("a"),
  new Date(NaN), circle, new (class extends Sealed {})()];

const TABLE: [unknown, Expected][] = [
  ...["", "é😀", "\\x41", 'a"\\', "NULL", "12", "2026-03-29", "a".repeat(32)].map(string),
  ["a\0", { bytea: "\\x6100", json: '"a\\u0000"' }],
  ["\ud83d", { json: '"\\ud83d"' }],
  [true, scalar("true", "true")],
  [7, scalar("7", "7")],
  [Object(7), scalar("7", "7")],
  [0.1 + 0.2, scalar("0.30000000000000004", "0.30000000000000004")],
  [-0, { ...scalar("0", "0"), real: "-0", float8: "-0" }],
  [2 ** 53, { ...scalar("9007199254740992", "9007199254740992"), bigint: undefined }],
  [NaN, scalar("NaN")],
  [-Infinity, scalar("-Infinity")],
  [2n ** 63n - 1n, scalar("9223372036854775807", "9223372036854775807")],
  [new Decimal("1.00000000000000000001"), scalar("1.00000000000000000001", "1.00000000000000000001")],
  [new Date(1), scalar("1970-01-01T01:00:00.001+01:00", '"1970-01-01T00:00:00.001Z"')],
  [new Date("1850-01-01Z"), {
    ...scalar("1850-01-01T00:00:00.000Z", '"1850-01-01T00:00:00.000Z"'), timestamp: "1850-01-01 00:53:28",
  }],
  [Temporal.Instant.from("2027-01-09T09:00:00.000001Z"),
    time("2027-01-09T09:00:00.000001Z", { timestamptz: "2027-01-09 09:00:00.000001Z" })],
  [Temporal.ZonedDateTime.from("2027-01-09T09:00[Asia/Tokyo]"),
    time("2027-01-09T09:00:00+09:00[Asia/Tokyo]", { timestamptz: "2027-01-09 00:00Z" })],
  [Temporal.PlainDateTime.from("2027-01-09T09:00"), time("2027-01-09T09:00:00", { timestamp: "2027-01-09 09:00" })],
  [Temporal.PlainDate.from("2027-01-09"), time("2027-01-09", each(["date", "timestamp"], "2027-01-09"))],
  [Temporal.PlainTime.from("09:00"), time("09:00:00", { time: "09:00" })],
  [Temporal.PlainMonthDay.from("01-09"), time("01-09", {})],
  [Temporal.Duration.from("P1M2DT3.5S"), time("P1M2DT3.5S", { interval: "1 month 2 days 3.5 seconds" })],
  [Temporal.Duration.from("-P1DT2H"), time("-P1DT2H", {})],
  [{ at: Temporal.PlainDate.from("2027-01-09") }, object('{"at":"2027-01-09"}')],
  [rawJSON("1.10"), scalar("1.10", "1.10")],
  [{ price: rawJSON("1.10") }, object('{"price":1.10}')],
  [Buffer.from("1234"), { ...texts("1234"), ...json('{"type":"Buffer","data":[49,50,51,52]}') }],
  [bytes.subarray(1, 5), texts("1234")],
  [new DataView(bytes.buffer, 1, 4), texts("1234")],
  [bytes.slice(1, 5).buffer, texts("1234")],
  [new SharedArrayBuffer(1), { bytea: "\\x00" }],
  [new URL("app://a/b"), { ...scalar("app://a/b"), ...object('"app://a/b"') }],
  [{}, object("{}")],
  [{ a: new Preferences() }, object('{"a":{}}')],
  [{ a: new Float32Array([1.5]) }, object('{"a":{"0":1.5}}')],
  [{ days: 1, none: undefined }, object('{"days":1}')],
  [{ path: 'C:\\a"\n' }, object('{"path":"C:\\\\a\\"\\n"}')],
  [{ id: 2n ** 60n }, { ...json('{"id":1152921504606846976}'), bytea: hex('{"id":1152921504606846976}') }],
  ...[() => 1, { a: NaN }, { a: [() => 1] }, { a: bytes.buffer }, ...LOST, ...LOST.map((a) => ({ a }))]
    .map((value): [unknown, Expected] => [value, {}]),
];

await client.query(`CREATE STREAM IF NOT EXISTS every (${TYPES.map((type) => `"${type}" ${type}`).join()})
  WITH (writers = 'any')`);
const wrong: string[] = [];
let accepted = 0;

function refused(error: Error & { code?: string }): undefined {
  ok(error instanceof TypeError || error instanceof RangeError || /^22|^42601/.test(error.code ?? ""), error);
}

async function check(value: unknown, type: string, text?: string, cast = `$1::${type}`): Promise<void> {
  const want = text === undefined ? text : await client.query(`SELECT ${cast}::text AS v`, [text]).catch(refused);
  const receipt = await client.publish("every", { [type]: value }).catch(refused);
  const stored = `SELECT "${type}"::text AS v FROM every WHERE entry_id = $1`;
  const got = receipt && (await client.query(stored, [receipt.entryId]));
  if (receipt) accepted++;
  if (got?.[0].v !== want?.[0].v) wrong.push(`${inspect(value)} as ${type}: ${inspect(got)}, not ${inspect(want)}`);
}

for (const [value, expected] of TABLE) {
  await Promise.all(TYPES.map((type) => check(value, type, expected[type])));
  const isBytes = ArrayBuffer.isView(value) || value instanceof ArrayBuffer;
  await Promise.all(SCALARS.map((type) => {
    const text = isBytes && !/bytea|json/.test(type) ? undefined : expected[type];
    return check([value, null], `${type}[]`, text, `ARRAY[$1::${type}, NULL]`);
  }));
}
const asArray = { ...each(TYPES.slice(SCALARS.length), "{1}"), ...texts('{"1"}'), ...json("[1]"), bytea: hex("[1]") };
await Promise.all(TYPES.map((type) => check([1], type, (asArray as Expected)[type])));
deepEqual(wrong, []);

await rejects(client.publish("every", [{ text: "a" }, new Map([["text", "b"]])]), TypeError);
await rejects(client.publish("every", { bytea: new Blob([]) }), /column "bytea".*arrayBuffer/);
deepEqual(await client.query("SELECT count(*)::int AS n FROM every"), [{ n: accepted }]);
deepEqual(await client.query("SELECT $1::bytea AS b", [bytes.buffer]), [{ b: Buffer.from(bytes) }]);

// A call stores the values that it was given, whatever happens to them afterwards.
class Line {
  amount = 2;
  get double(): number {
    return 2 * this.amount;
  }
  get broken(): never {
    throw new Error("no column is named after it");
  }
}
await client.query(`CREATE TABLE IF NOT EXISTS reused
  (data bytea, state jsonb, at timestamptz, amount int, double int)`);
const [data, state, at, line] = [Buffer.alloc(1), { list: [new Line()] }, new Date(0), new Line()];
const calls = [1, 2, 3].flatMap((n) => {
  data[0] = state.list[0].amount = line.amount = n;
  at.setTime(1000 * n);
  return [client.publish("reused", [{ data, state, at }, line]), client.query("SELECT get_byte($1, 0) AS n", [data])];
});
deepEqual((await Promise.all(calls)).filter(Array.isArray).flat(), [{ n: 1 }, { n: 2 }, { n: 3 }]);
deepEqual(await client.query(`SELECT
  concat(data, state #> '{list,0,amount}', extract(epoch FROM at)::int, amount, double) AS row
  FROM reused ORDER BY 1`), ["12", "24", "36", "\\x0111", "\\x0222", "\\x0333"].map((row) => ({ row })));

// execute waits for a claim as long as its timeout allows, and a role's setting rounds no float.
await client.execute("ALTER ROLE walle SET extra_float_digits = 0");
deepEqual((await client.execute("SELECT 0.1::float8 + 0.2 AS sum, current_setting('lock_timeout') AS wait")).rows,
  [{ sum: 0.1 + 0.2, wait: "0" }]);

// A key that the column casts or rounds is found again, by a repeated publish and by a follower.
const KEYS: [string, unknown, unknown][] = [
  ["text", 17n, "017"], ["varchar(2)", "ab  ", "a"], ["numeric(6,2)", 9.999, 1], ["integer", "007", 70],
  ["uuid", "A".repeat(32), "b".repeat(32)], ["bytea", "\\x41", "A"], ["boolean", "yes", false],
  ["date", new Date(1), "1970-01-02"], ["time(0)", "10:00:00.6", "10:00"], ["timestamptz(0)", new Date(600), "epoch"],
];
await Promise.all(KEYS.map(async ([type, key, other]) => {
  await client.query(`CREATE STREAM IF NOT EXISTS "${type}" (k ${type}) WITH (writers = 'any', key = 'k')`);
  await client.publish(type, { k: other });
  const row = { k: key, version: 1 };
  deepEqual(await client.publish(type, row), await client.publish(type, row, { idempotent: true }));
  const follower = client.follow(type, { key });
  equal((await follower.next()).value?.entryId, 2n);
  if (type.startsWith("numeric")) {
    await client.execute(`SET strict = off; ALTER STREAM "${type}" ALTER k TYPE numeric(8,4)`);
  }
  if (type.startsWith("timestamptz")) await client.execute("ALTER ROLE walle SET TimeZone = 'America/St_Johns'");
  await client.publish(type, [{ k: other }, { k: type.startsWith("numeric") ? 10 : key }]);
  equal((await follower.next()).value?.entryId, 4n);
}));
ok((await client.follow("varchar(2)", { key: "abc", wait: false }).next()).done);
await rejects(client.follow("every", { key: 1 }).next(), /has no key/);
client.close();
await node.close();
