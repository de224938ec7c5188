import { type CheckedPage, Cursor } from "./cursor.js";
import { Diverged, Trimmed } from "./errors.js";
import { comparable } from "./key.js";
import type { Nodes } from "./nodes.js";
import { entryIdOf, type FullPosition, type Page, positionOf } from "./page.js";
import { read } from "./read.js";
import { hasCode, type RawRow, Session } from "./session.js";
import { onAbort, settles } from "./signals.js";

const [CHECK_AFTER, CHECK_EVERY] = [2000, 5000]; // without an entry; the node then checks that it has a majority
const CROWD_PAUSE = 500;
const [PAGE_BYTES, WINDOW_BYTES] = [512 << 10, 8 << 20];
const weight = (page: Page): number => Math.max(page.bytes, WINDOW_BYTES / 512); // which limits the number of pages

type Key = string | undefined; // in its comparable form; undefined stands for all keys
type IndexedPage = Page & { after: FullPosition; byKey: Map<Key, RawRow[]> };
type Waiter = { resolve: (page: IndexedPage) => void; reject: (error: unknown) => void };

/** While a crowd is behind, the feed reads once for each of its statements, and not after each commit. */
type Audience = { readonly followers: number; readonly crowdsTurn?: Promise<unknown> };

const emptyPage = (at: FullPosition): IndexedPage => indexed({ end: at, fields: [], rows: [], bytes: 0 }, at);

function indexed(page: CheckedPage, after: FullPosition): IndexedPage {
  const byKey = new Map<Key, RawRow[]>([[undefined, page.rows]]);
  const column = page.fields.findIndex((field) => field.name === page.keyColumn?.name);
  for (const row of column < 0 ? [] : page.rows) {
    const key = comparable(row[column]!, page.fields[column]!.dataTypeID);
    if (!byKey.has(key)) byKey.set(key, []);
    byKey.get(key)!.push(row);
  }
  return { ...page, after, byKey };
}

/** Returns what one follower needs of a page, and no more than its budget: it may hold the rows for a long time. */
function excerpt(page: IndexedPage, after: FullPosition, key: Key, budget: number): Page {
  const wanted = page.byKey.get(key)?.filter((row) => entryIdOf(row) > after.entryId) ?? [];
  const rowBytes = page.bytes / page.rows.length || 1;
  const rows = wanted.slice(0, Math.ceil(budget / rowBytes));
  const end = rows.length < wanted.length ? positionOf(rows.at(-1)!, after.stream) : page.end;
  return { end, fields: page.fields, rows, bytes: rows.length * rowBytes };
}

/**
 * Reads the new entries of a stream once, for all followers that have caught up. It never waits for a follower, but
 * keeps a window of recent pages, in which each page begins where the previous one ends.
 */
export class Feed {
  ended = false;
  readonly #session: Session;
  readonly #waiters = new Map<Key, Set<Waiter>>();
  #waiting = 0;
  #at: FullPosition; // the end of the window
  #window: IndexedPage[] = [];
  #unwanted = 0; // the weight of the pages since a follower last asked or waited for one

  constructor(nodes: Nodes, name: string, at: FullPosition, readonly audience: Audience) {
    this.#at = at;
    this.#session = new Session(nodes);
    void this.#run(new Cursor(name, at))
      .catch((error: unknown) => this.#fail(error))
      .finally(() => this.#session.close());
  }

  /**
   * Returns the next page of a follower, or nothing if the follower has to read by itself.
   *
   * A follower that waits at the end of the window is woken by the first page that has its key. It has missed nothing
   * in the pages before that one, so its position passes them, and a trim cannot overtake a quiet key.
   */
  async next(at: FullPosition, key: Key, budget: number, signal: AbortSignal): Promise<Page | undefined> {
    this.#unwanted = 0;
    if (at.stream !== this.#at.stream) this.end();
    while (at.entryId > this.#at.entryId && !this.ended && !signal.aborted) await this.#wait(undefined, signal);
    const kept = this.#window.find((page) => page.end.entryId > at.entryId);
    const start = kept?.after ?? this.#at;
    if (at.entryId < start.entryId || signal.aborted) return undefined;
    const row = kept?.rows[Number(at.entryId - start.entryId) - 1];
    const { term } = row ? positionOf(row, at.stream) : start;
    if (term && at.term && term !== at.term) this.end(); // one side has read entries that a recovery has replaced
    if (this.ended) return undefined;
    return excerpt(kept ?? (await this.#wait(key, signal)), at, key, budget);
  }

  /** Sends all followers back to their own reads, which tell each of them whether it can go on. */
  end(): void {
    this.ended = true;
    this.#session.abandon();
    this.#window = [];
    for (const key of this.#waiters.keys()) this.#wake(key, emptyPage(this.#at));
  }

  #fail(error: unknown): void {
    const concernsPosition = error instanceof Trimmed || error instanceof Diverged || hasCode(error, "XX001");
    if (!concernsPosition) this.#waiters.forEach((waiters) => waiters.forEach((waiter) => waiter.reject(error)));
    this.end();
  }

  async #wait(key: Key, signal: AbortSignal): Promise<IndexedPage> {
    const { promise: page, ...waiter } = Promise.withResolvers<IndexedPage>();
    const waiters = this.#waiters.get(key) ?? new Set();
    this.#waiters.set(key, waiters.add(waiter));
    this.#waiting++;
    const forget = onAbort(signal, () => waiter.resolve(emptyPage(this.#at)));
    try {
      return await page;
    } finally {
      forget();
      this.#waiting--;
      waiters.delete(waiter);
      if (!waiters.size) this.#waiters.delete(key);
    }
  }

  #wake(key: Key, page: IndexedPage): void {
    for (const waiter of this.#waiters.get(key) ?? []) waiter.resolve(page);
  }

  async #run(cursor: Cursor): Promise<void> {
    const session = this.#session;
    for (let waitMs = CHECK_AFTER; !this.ended; ) {
      const pages = await session.nodes.persist(() => read(session, [cursor], PAGE_BYTES, waitMs), () => this.ended);
      if (!pages?.[0] || this.ended) return;
      [cursor.at, waitMs] = [pages[0].end, pages[0].rows.length ? CHECK_AFTER : CHECK_EVERY];
      if (this.#waiting === this.audience.followers) this.#window = [];
      if (pages[0].rows.length) this.#add(indexed(pages[0], this.#at));
      if (this.audience.crowdsTurn && pages[0].bytes < PAGE_BYTES) await settles(this.audience.crowdsTurn, CROWD_PAUSE);
    }
  }

  #add(page: IndexedPage): void {
    let kept = this.#window.reduce((sum, each) => sum + weight(each), weight(page));
    while (kept > WINDOW_BYTES && this.#window.length) kept -= weight(this.#window.shift()!);
    this.#window.push(page);
    this.#at = page.end;
    for (const key of page.byKey.keys()) this.#wake(key, page);
    this.#unwanted = this.#waiting ? 0 : this.#unwanted + weight(page);
    if (this.#unwanted > WINDOW_BYTES) this.end(); // all followers have fallen out of the window
  }
}
