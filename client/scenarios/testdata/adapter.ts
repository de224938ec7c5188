// The adapter of the TypeScript package: see ../doc.go.

import { createInterface } from "node:readline";
import {
  type Claim, Client, type FollowOptions, type Job, type Lease, Park, Postpone, stopOnSignals,
} from "walle-client";

type Pair = { k: string; n: bigint };

const [url, verb, name, ...args] = process.argv.slice(2);
const [client, signal] = [new Client(url), stopOnSignals()];
const say = (...words: (string | number | bigint)[]): void => console.log(words.join(" "));
const report = (error: Error & { code?: string }): void => say("error", error.code ?? error.name, error.message);

async function append(line: string, claim?: Claim): Promise<void> {
  const [k, n, ...flags] = line.split(" ");
  const version = flags.find((flag) => flag !== "idempotent");
  const row = { k, n: BigInt(n), ...(version && { version: BigInt(version) }) };
  if (claim) say("appended", await claim.append(row));
  else say("published", (await client.publish(name, row, { idempotent: flags.includes("idempotent") })).entryId);
}

async function lead(claim: Claim): Promise<void> {
  say("leading", claim.tail, claim.term);
  for await (const line of createInterface({ input: process.stdin, signal: claim.signal })) {
    await append(line, claim).catch(report);
  }
  say("deposed");
}

async function handle(job: Job<Pair>): Promise<void> {
  const { k } = job.row;
  say("job", k, job.attempt, job.entryId);
  if (k === "fail") throw new Error("bad \0\udcff '%s $1 bytes" + "é".repeat(5000));
  if (k === "park") throw new Park("hopeless");
  if (k === "postpone") throw new Postpone(200);
  if (k === "crash") process.exit(1);
  await spend(job, job.row);
}

async function spend(lease: Lease, { k, n }: Pair): Promise<void> {
  const finished = await lease.sleep(Number(n));
  say(finished ? "finished" : "interrupted", k);
  if (!finished) throw new Error("interrupted");
}

async function crowd([count, term, last]: bigint[]): Promise<void> {
  let resumed = 0n;
  const page = async (key: bigint, version = 1n): Promise<void> => {
    for await (const { row } of client.follow(name, { key, after: { entryId: key, term } })) {
      if (row.n !== key || row.version !== ++version) throw new Error(`key ${key} misses version ${version}`);
      if (version > last) return;
      if (version === last && ++resumed === count) say("resumed");
    }
  };
  await Promise.all(Array.from({ length: Number(count) }, (_, i) => page(BigInt(i + 1))));
}

async function followSilently(entryId: bigint): Promise<void> {
  const entries = client.follow(name, { after: { entryId }, signal });
  while (!(await entries.next()).done);
}

async function follow(options: FollowOptions): Promise<void> {
  if (process.env.SECOND_FOLLOWER) followSilently(BigInt(process.env.SECOND_FOLLOWER)).catch(() => {});
  for await (const e of client.follow<Pair>(name, { ...options, signal })) {
    say("entry", e.entryId, e.row.k, e.row.n, e.position.term, e.position.stream);
  }
}

const verbs: Record<string, () => Promise<void>> = {
  lead: () => client.lead(name, lead, { leaseMs: Number(args[0]), signal }),
  work: () =>
    client.work(name, handle, { handlers: 4, graceMs: 2000, timeLimitMs: Number(args[0] ?? Infinity), signal }),
  async publish() {
    for await (const line of createInterface({ input: process.stdin })) await append(line).catch(report);
  },
  async follow() {
    const [entryId, term, stream] = args.map(BigInt);
    await follow({ after: args.length ? { entryId, term, stream } : undefined });
  },
  crowd: () => crowd(args.map(BigInt)),
  key: () => follow({ key: args[0] }),
  consume: () =>
    client.consume<Pair>(name, (e) => (say("entry", e.entryId), spend(e, e.row)), { leaseMs: 3000, signal }),
  async observe() {
    for await (const leader of client.observe(name, { signal })) say(leader ? `leader ${leader.term}` : "nobody");
  },
  async queue() {
    for await (const line of createInterface({ input: process.stdin })) {
      const [[control, id], queue] = [line.split(" "), client.queue(name)];
      const changed = await (id ? queue[control as "cancel"](BigInt(id)) : queue[control as "pause"]());
      say("changed", changed?.length ?? 0);
    }
  },
};
await verbs[verb]().then(() => say("stopped"), report);
client.close();
