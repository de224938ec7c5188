// The followers of a client.
//
//     own reads, on three shared sessions           the feed, on one session
//     ------------------------------------>|[page][page][page]|<- LISTEN
//     new and slow followers                 followers that     followers that wait,
//                                            are a bit behind   by key
//
// A follower has no queue, only a position and one page. Both sources return the page that begins at that position, so
// the follower can change between them at any time without a gap.

import type { Cursor } from "./cursor.js";
import { Feed } from "./feed.js";
import { clamp, now } from "./lease.js";
import type { Nodes } from "./nodes.js";
import { entryIdOf, type FullPosition, MAX_PAGE_BYTES, type Page, toEntry } from "./page.js";
import { Pool } from "./pool.js";
import { PATIENCE, type Session } from "./session.js";
import type { Stream } from "./stream.js";
import type { Entry } from "./types.js";

const READERS = 3;
const CLOSE_READERS_AFTER = 2000;
const ALL_PAGES_BYTES = 32 << 20;

/** What the followers of one stream share. Streams share nothing, so one that is unavailable holds up no other. */
class Hub {
  followers = 0;
  #feed?: Feed;
  #described?: Stream; // after a restart, one description serves all the followers that have lined up before it
  readonly #readers: Pool;
  #idle?: NodeJS.Timeout;

  constructor(readonly nodes: Nodes, readonly name: string) {
    this.#readers = new Pool(nodes, READERS);
  }

  /** The bytes that a follower's page may have. */
  get budget(): number {
    return clamp(ALL_PAGES_BYTES / this.followers, 1, MAX_PAGE_BYTES);
  }

  /** Reads one follower's next page. It keeps the session through failures, so that only a few followers retry. */
  async read(cursor: Cursor, signal: AbortSignal): Promise<Page | undefined> {
    if (signal.aborted) return undefined;
    let asked = now();
    const attempt = async (session: Session): Promise<Page> => {
      const described = this.#described && this.#described.asked > asked ? this.#described : undefined;
      asked = now();
      const page = await cursor.next(session, this.budget, { described });
      this.#described = cursor.stream;
      return page;
    };
    try {
      return await this.#readers.borrow({ timeoutMs: Infinity, patience: PATIENCE, signal }, (session) =>
        this.nodes.persist(() => attempt(session), () => signal.aborted),
      );
    } catch (error) {
      if (error !== signal.reason) throw error;
    } finally {
      clearTimeout(this.#idle);
      this.#idle = setTimeout(() => this.#readers.closeIdle(), CLOSE_READERS_AFTER).unref();
    }
  }

  join(at: FullPosition): Feed {
    if (this.followers === 1) this.#readers.closeIdle();
    if (!this.#feed || this.#feed.ended) this.#feed = new Feed(this.nodes, this.name, at, () => this.followers);
    return this.#feed;
  }

  close(): void {
    clearTimeout(this.#idle);
    this.#feed?.end();
    this.#readers.close();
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
      if (!(await hub.read(cursor, signal))) return false;
      const end = wait ? Infinity : cursor.stream!.tail;
      for await (const page of pages(hub, cursor, end, signal)) {
        for (const row of page.rows) {
          if (entryIdOf(row) > end) return true;
          if (signal.aborted) return false;
          yield toEntry<R>(page, row, page.end.stream);
        }
      }
      return cursor.at.entryId >= end;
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

/** Yields pages up to an entry, which may be Infinity, or until the signal. */
async function* pages(hub: Hub, cursor: Cursor, end: number | bigint, signal: AbortSignal): AsyncGenerator<Page> {
  // The tail before the last read. The present one of a busy stream is always ahead, so the follower would never join.
  let tail = cursor.stream!.tail;
  while (cursor.at.entryId < end && !signal.aborted) {
    if (cursor.at.entryId >= tail) yield* sharedPages(hub, cursor, signal);
    const known = cursor.stream!.tail;
    const page = await hub.read(cursor, signal);
    if (!page) return;
    tail = page.end === page.after ? cursor.stream!.tail : known;
    yield page;
  }
}

/** Yields the feed's pages for as long as it has those that the follower needs. */
async function* sharedPages(hub: Hub, cursor: Cursor, signal: AbortSignal): AsyncGenerator<Page> {
  const feed = hub.join(cursor.at);
  for (let page; (page = await feed.next(cursor.at, cursor.key?.comparable, hub.budget, signal)); ) {
    cursor.advance(page.end);
    yield page;
  }
}
