// Checks that the followers of one client share their sessions, and that each still gets exactly its own entries.
// The argument is their number.

import { deepEqual, equal, ok, rejects, throws } from "node:assert/strict";
import { once } from "node:events";
import { Readable } from "node:stream";
import { Client, Diverged, type Entry, Trimmed } from "walle-client";
import { startNode } from "walle-client/testing";

const count = Number(process.argv[2]);
const node = await startNode();
const [admin, web] = [new Client(node.url, { warn: () => {} }), new Client(`${node.url}&application_name=web`)];
const SESSIONS = "FROM pg_stat_activity WHERE application_name = 'web'";
const sessions = async (): Promise<number> => (await admin.query(`SELECT 1 ${SESSIONS}`)).length;
const range = (first: number, last: number): number[] => Array.from({ length: last - first + 1 }, (_, i) => first + i);
const round = (): Promise<unknown> => admin.publish("events", range(1, count).map((k) => ({ k, doc: { seen: 0 } })));

type Event = { doc: { seen: number } };
async function take(follower: AsyncGenerator<Entry<Event>, void>, n: number): Promise<number[]> {
  const ids = [];
  while (ids.length < n) {
    const { entryId, row } = (await follower.next()).value!;
    equal(row.doc.seen++, 0, "another follower has the same object");
    ids.push(Number(entryId));
  }
  return ids;
}

await admin.execute(`CREATE STREAM events (k int, doc jsonb DEFAULT '{"seen":0}', pad text)
  WITH (writers = 'any', key = 'k', expiring_keys = true)`);
throws(() => web.follow("events", { key: undefined }), TypeError);

// Followers join while entries arrive, and while their sessions are cut.
await round();
const keyed = range(1, count).map((key) => web.follow<Event>("events", { key }));
const [quick, slow, stuck] = range(1, 3).map(() => web.follow<Event>("events"));
const taking = Promise.all([...keyed.map((f) => take(f, 6)), ...[quick, slow, stuck].map((f) => take(f, 6 * count))]);
for (let i = 0; i < 4; i++) {
  await round();
  await admin.query(`SELECT pg_terminate_backend(pid) ${SESSIONS}`);
}
await round();
const expected = range(1, count).map((key) => range(0, 5).map((i) => key + i * count));
deepEqual(await taking, [...expected, ...range(1, 3).map(() => range(1, 6 * count))]);
ok((await sessions()) <= 4);

// Huge entries follow the small ones. A slow follower holds up no other, falls out of the window, and catches up.
const quiet = take(keyed[0], 1);
let tail = 6 * count;
for (let i = 0; i < 2; i++) {
  await admin.execute("INSERT INTO events (k, pad) SELECT 0, repeat('x', 1000000) FROM generate_series(1, 12)");
  deepEqual(await take(quick, 12), range(tail + 1, (tail += 12)));
}
deepEqual(await take(slow, 24), range(tail - 23, tail));
await take(stuck, 1);

// A trim overtakes a follower that does not read, and not one whose key is quiet. The key's name does not matter.
await admin.execute("ALTER STREAM events RENAME COLUMN k TO customer");
await admin.publish("events", { customer: 2 });
for (const follower of [keyed[1], quick, slow]) deepEqual(await take(follower, 1), [tail + 1]);
await admin.execute(`TRIM STREAM events TO ${tail}`);
await admin.publish("events", { customer: 1 });
deepEqual(await quiet, [tail + 2]);
await rejects(take(stuck, 3), Trimmed); // neither its page nor the feed has kept all those megabytes

// A visitor leaves while its response waits for an entry.
const response = Readable.from(web.follow("events", { key: 1 }));
await once(response, "data");
await once(response.destroy(), "close");

// A new follower gets the name's new stream, while the feed still has the old one.
const diverged = rejects(keyed[0].next(), Diverged);
await admin.execute("DROP STREAM events; CREATE STREAM events (doc jsonb) WITH (writers = 'any')");
const fresh = web.follow<Event>("events");
for (const id of [1, 2]) {
  await admin.publish("events", { doc: { seen: 0 } });
  deepEqual(await take(fresh, 1), [id]);
}
await diverged;

// The last follower closes the sessions.
for (const follower of [...keyed, quick, slow, fresh]) await follower.return();
while (await sessions());
admin.close();
await node.close();
