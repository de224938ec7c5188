// The tests of a CommonJS service, in Jest without any configuration.

const { readFile } = require("node:fs/promises");
const { setTimeout: delay } = require("node:timers/promises");
const { Client, Conflict } = require("walle-client");
const { startNode } = require("walle-client/testing");

jest.setTimeout(120_000);
let node, client;

beforeAll(async () => {
  node = await startNode();
  client = new Client(node.url, { warn: () => {} });
  await client.execute(`CREATE STREAM signups (id int PRIMARY KEY, photo bytea, plan jsonb) WITH (writers = 'any');
    CREATE CONSUMER mailer ON signups WITH (readers = 'any', max_attempts = 1); CREATE STREAM reports`);
});

afterAll(async () => {
  client.close();
  await node.close();
});

// Jest has built-in classes of its own, so instanceof fails for the values and errors that Node's modules make.
test("each signup is mailed or parked", async () => {
  const [photo, plan] = [await new Response("smile").arrayBuffer(), await new Response("{}").json()];
  await client.publish("signups", [{ id: 1, photo, plan }, { id: 2 }]);
  await expect(client.publish("signups", { id: 1 })).rejects.toBeInstanceOf(Conflict);
  const mail = jest.fn((row) => row.photo ?? readFile("missing.png"));
  await client.work("mailer", (job) => mail(job.row), { untilEmpty: true });
  expect(mail.mock.calls[0][0]).toMatchObject({ id: 1, photo: Buffer.from("smile"), plan: {} });
  expect(await client.query("SELECT error FROM walle.deliveries WHERE state = 'parked'")).toEqual([
    { error: "Error: ENOENT: no such file or directory, open 'missing.png'" },
  ]);
});

test("a leader stops in the middle of a call", async () => {
  const stop = new AbortController();
  const leader = jest.fn(({ signal }) => (stop.abort(), delay(3_600_000, null, { signal })));
  await client.lead("reports", leader, { signal: stop.signal });
  await expect(leader.mock.results[0].value).rejects.toMatchObject({ name: "AbortError" });
});
