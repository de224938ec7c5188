import { Diverged, Trimmed } from "./errors.js";
import { comparable, storedKey } from "./key.js";
import { Temporary } from "./nodes.js";
import { emptyPage, entryIdOf, type FullPosition, type Page, Pager, positionOf } from "./page.js";
import { hasCode, isTrimmed, type Session } from "./session.js";
import { describe, quote, type Stream } from "./stream.js";
import type { Position } from "./types.js";

/** How many entries one statement searches for a key. A node whose index is behind has to scan them in time. */
const MAX_SEARCH = 1n << 20n;

type Hints = {
  announced?: bigint; // an entry of which a notification has told
  described?: Stream; // by another follower, after this one has asked for its page
};

/**
 * A position in a stream, which advances page by page, on any session. So the node keeps nothing for a slow reader, and
 * each page has the present columns. The reads are linearizable, so a node that is cut off from its peers fails them,
 * and does not seem idle.
 */
export class Cursor {
  at: FullPosition;
  stream?: Stream; // at the last check
  key?: { text: string; comparable: string }; // from the first check on
  #fromOldest: boolean;
  readonly #pager = new Pager(16);

  constructor(readonly name: string, after?: Position, readonly givenKey?: unknown) {
    const { entryId, term = 0n, stream = 0n } = after ?? { entryId: 0n };
    if (entryId < 0) throw new RangeError(`a position cannot have the negative entry ${entryId}`);
    this.at = { entryId: BigInt(entryId), term: BigInt(term), stream: BigInt(stream) }; // pg returns them as strings
    this.#fromOldest = !after;
  }

  advance(to: FullPosition): void {
    if (to.entryId > this.at.entryId) [this.at, this.#fromOldest] = [to, false];
  }

  /** Returns the next page. It only checks the position, unless the last check or a hint tells of more entries. */
  async next(session: Session, budget: number, { announced = 0n, described }: Hints): Promise<Page> {
    await session.open();
    try {
      const known = this.stream;
      const behind = known && (this.at.entryId < known.tail || this.at.entryId < announced);
      const page = behind ? await this.#read(session, known, budget) : undefined;
      await session.open(); // rows far beyond the budget close the session
      // The check comes afterwards, so that it covers a recovery or a rename just before the read.
      await this.#check(session, described && !page ? described : await describe(session, this.name));
      if (page?.after.entryId !== this.at.entryId || known?.key !== this.stream?.key) return emptyPage(this.at);
      this.advance(page.end);
      return page;
    } catch (cause) {
      if (hasCode(cause, "42P01") && this.at.stream) throw this.#diverged("was dropped or renamed");
      const keyRenamed = hasCode(cause, "42703") && this.stream;
      if (!isTrimmed(cause) && !keyRenamed) throw cause;
      this.stream = undefined; // the check tells the key's name, and whether an entry that is needed has gone
      throw new Temporary(String(cause));
    }
  }

  #read(session: Session, stream: Stream, budget: number): Promise<Page> {
    const read = (): Promise<Page> =>
      this.key ? this.#readKey(session, stream, budget) : this.#readAll(session, budget);
    return read().catch((error: unknown) => {
      if (!hasCode(error, "XX001")) throw error;
      return read(); // now one row: the entries before a lost one come first
    });
  }

  async #readAll(session: Session, budget: number): Promise<Page> {
    const after = this.at;
    const found = await this.#pager.read(session, budget, (limit) => this.#select(after.entryId + BigInt(limit)));
    if (!found.rows[0] || entryIdOf(found.rows[0]) !== after.entryId + 1n) return emptyPage(after);
    return { ...found, after, end: positionOf(found.rows.at(-1)!, after.stream) };
  }

  async #readKey(session: Session, { key, tail }: Stream, budget: number): Promise<Page> {
    const after = this.at;
    const entryId = tail < after.entryId + MAX_SEARCH ? tail : after.entryId + MAX_SEARCH;
    const term = await this.#termAt(session, entryId); // first, so that a later check notices a recovery since then
    if (term === undefined) return emptyPage(after);
    const sql = `${this.#select(entryId)} AND ${quote(key!)} = $1 ORDER BY entry_id`;
    const found = await this.#pager.read(session, budget, (limit) => `${sql} LIMIT ${limit}`, [this.key?.text]);
    const end = found.whole ? { ...after, entryId, term } : positionOf(found.rows.at(-1)!, after.stream);
    return { ...found, after, end };
  }

  #select(last: bigint): string {
    return `SELECT * FROM ${quote(this.name)} WHERE entry_id BETWEEN ${this.at.entryId + 1n} AND ${last}`;
  }

  async #termAt(session: Session, entryId: bigint): Promise<bigint | undefined> {
    const sql = `SELECT term FROM ${quote(this.name)} WHERE entry_id = $1`;
    return (await session.query<{ term: bigint }>(sql, [entryId]))[0]?.term;
  }

  /** Throws unless the stream continues the position. */
  async #check(session: Session, found: Stream): Promise<void> {
    const { first, tail, fingerprint } = found;
    const { term, stream } = this.at;
    const entryId = this.#fromOldest ? first - 1n : this.at.entryId;
    if (stream && stream !== fingerprint) {
      throw this.#diverged("was recreated or restored (after an erasure, see docs/guide/erase.md for how to go on)");
    }
    if (entryId > tail) throw this.#diverged(`ends at entry ${tail}, before the position ${entryId}`);
    if (entryId + 1n < first) {
      throw new Trimmed(`stream "${this.name}" begins at entry ${first}, and entry ${entryId + 1n} is needed`);
    }
    if (term && entryId >= first && ((await this.#termAt(session, entryId)) ?? term) !== term) {
      throw this.#diverged(`has another term at entry ${entryId} than the position`);
    }
    if (this.givenKey !== undefined && !this.key) {
      const text = await storedKey(session, found, this.givenKey);
      this.key = { text, comparable: comparable(text, found.columns.get(found.key!)!.dataTypeID) };
    }
    [this.at, this.stream] = [{ entryId, term, stream: fingerprint }, found];
  }

  #diverged(how: string): Diverged {
    return new Diverged(`stream "${this.name}" ${how}`);
  }
}
