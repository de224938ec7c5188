// The followers of a client.
//
//     own pages, many in one statement              the feed, on a second session
//     ------------------------------------>|[page][page][page]|<- a read that waits
//     new and slow followers                 followers that     followers that wait,
//                                            are a bit behind   by key
//
// A follower has no queue, only a position and one page. Both sources return the page that begins at that position, so
// the follower can change between them at any time without a gap.

import type { CheckedPage, Cursor } from "./cursor.js";
import { Feed } from "./feed.js";
import { clamp } from "./lease.js";
import { type Nodes, Temporary } from "./nodes.js";
import { entryIdOf, type FullPosition, type Page, toEntry } from "./page.js";
import { read } from "./read.js";
import { Session } from "./session.js";
import { onAbort } from "./signals.js";
import type { Entry } from "./types.js";

const CLOSE_SESSION_AFTER = 2000;
const CROWD = 64;
const [MAX_TOGETHER, SHARE_BYTES] = [256, 16 << 10]; // the followers in one statement, and the size of their pages then
const [PAGE_BYTES, ALL_PAGES_BYTES] = [1 << 20, 32 << 20];

/** A follower's wait for a page. It is alone if the node has refused it among others, and is going to say why. */
type Request = { cursor: Cursor; alone?: boolean; resolve(page?: CheckedPage): void; reject(error: unknown): void };

const goTogether = (a: Request, b: Request): boolean =>
  a === b || (!a.alone && !b.alone && (a.cursor.givenKey === undefined) === (b.cursor.givenKey === undefined));

/** What the followers of one stream share. Streams share nothing, so one that is unavailable holds up no other. */
class Hub {
  followers = 0;
  crowdsTurn?: Promise<unknown>;
  #feed?: Feed;
  readonly #session: Session;
  readonly #backlog = new Set<Request>();
  #serving = false;
  #together = MAX_TOGETHER; // a failure halves it, until one follower is left to take the error
  #idle?: NodeJS.Timeout;

  constructor(readonly nodes: Nodes, readonly name: string) {
    this.#session = new Session(nodes);
  }

  /** The bytes that a follower's page may have. */
  get budget(): number {
    return clamp(ALL_PAGES_BYTES / this.followers, 1, PAGE_BYTES);
  }

  /** Returns a follower's next page, or nothing if the signal comes first. */
  read(cursor: Cursor, signal: AbortSignal): Promise<CheckedPage | undefined> {
    const { promise: page, resolve, reject } = Promise.withResolvers<CheckedPage | undefined>();
    const request: Request = { cursor, resolve, reject };
    this.#backlog.add(request);
    const forget = onAbort(signal, () => this.#backlog.delete(request) && request.resolve());
    if (!this.#serving) void this.#serve();
    return page.finally(forget);
  }

  async #serve(): Promise<void> {
    this.#serving = true;
    clearTimeout(this.#idle);
    while (this.#backlog.size) {
      const turn = this.nodes.persist(() => this.#serveFirst(), () => !this.#backlog.size);
      this.crowdsTurn = this.#backlog.size >= CROWD ? turn : undefined;
      await turn;
    }
    [this.#serving, this.crowdsTurn] = [false, undefined];
    if (!this.followers) this.#session.close();
    else this.#idle = setTimeout(() => this.#session.close(), CLOSE_SESSION_AFTER).unref();
  }

  /** Serves the first requests with one statement. One that fails goes last, so that it holds up no other. */
  async #serveFirst(): Promise<void> {
    const batch = [...this.#backlog].filter((each, _, all) => goTogether(each, all[0]!)).slice(0, this.#together);
    const maxBytes = Math.min(this.budget, (SHARE_BYTES * this.#together) / batch.length);
    try {
      const pages = await read(this.#session, batch.map(({ cursor }) => cursor), maxBytes);
      this.#together = Math.min(2 * this.#together, MAX_TOGETHER);
      for (const [i, page] of pages.entries()) {
        if (!this.#backlog.delete(batch[i]!)) continue;
        if (page) batch[i]!.resolve(page);
        else this.#backlog.add(Object.assign(batch[i]!, { alone: true }));
      }
    } catch (error) {
      if (batch.length > 1 || error instanceof Temporary) this.#together = Math.ceil(batch.length / 2);
      const failed = batch.length === 1 && this.#backlog.delete(batch[0]!) ? batch[0] : undefined;
      if (!(error instanceof Temporary)) return failed?.reject(error);
      if (failed) this.#backlog.add(failed);
      throw error;
    }
  }

  join(at: FullPosition): Feed {
    if (this.followers === 1) this.#session.close();
    if (!this.#feed || this.#feed.ended) this.#feed = new Feed(this.nodes, this.name, at, this);
    return this.#feed;
  }

  close(): void {
    clearTimeout(this.#idle);
    this.#feed?.end();
    this.#session.abandon();
  }
}

export class Followers {
  readonly #hubs = new Map<string, Hub>();

  constructor(readonly nodes: Nodes) {}

  /** Yields the entries after the cursor. Returns true at their end, and false if the signal has come first. */
  async *run<R>(cursor: Cursor, wait: boolean, signal: AbortSignal): AsyncGenerator<Entry<R>, boolean> {
    const hub = this.#hubs.get(cursor.name) ?? new Hub(this.nodes, cursor.name);
    this.#hubs.set(cursor.name, hub);
    hub.followers++;
    try {
      let end: number | bigint | undefined = wait ? Infinity : undefined;
      for await (const page of pages(hub, cursor, signal)) {
        end ??= page.tail!;
        for (const row of page.rows) {
          if (page.end.entryId > end && entryIdOf(row) > end) return true;
          if (signal.aborted) return false;
          yield toEntry<R>(page, row, page.end.stream);
        }
        if (page.end.entryId >= end) return true;
      }
      return false;
    } finally {
      if (--hub.followers === 0) {
        this.#hubs.delete(cursor.name);
        hub.close();
      }
    }
  }

  close(): void {
    for (const hub of this.#hubs.values()) hub.close();
  }
}

/** Yields pages until the signal: the follower's own up to the tail, and then the feed's while that has them. */
async function* pages(hub: Hub, cursor: Cursor, signal: AbortSignal): AsyncGenerator<CheckedPage> {
  for (let own; (own = await hub.read(cursor, signal)); ) {
    cursor.at = own.end;
    yield own;
    if (own.end.entryId !== own.tail || signal.aborted) continue;
    const [feed, { key }] = [hub.join(own.end), own];
    own.rows = []; // the follower may stay with the feed for days
    for (let shared: Page | undefined; (shared = await feed.next(cursor.at, key, hub.budget, signal)); ) {
      cursor.at = shared.end;
      yield shared;
    }
  }
}
