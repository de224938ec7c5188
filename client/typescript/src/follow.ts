import { Diverged, Trimmed } from "./errors.js";
import { now } from "./lease.js";
import { Temporary } from "./nodes.js";
import { hasCode, isTrimmed, type Session } from "./session.js";
import { describe, quote, type StoredRow } from "./stream.js";
import type { Entry, Position } from "./types.js";

const MAX_PAGE = 512;

/**
 * Reads page by page, so the node keeps nothing for a slow reader, and each page has the present columns.
 * The reads are linearizable, so a node that is cut off from its peers fails them, and does not seem idle.
 */
export class Follower<R> {
  #at: Required<Position>;
  #fromOldest: boolean;
  #tail?: bigint; // at the last check
  #limit = 1;

  constructor(readonly session: Session, readonly name: string, after?: Position) {
    const { entryId, term = 0n, stream = 0n } = after ?? { entryId: 0n };
    if (entryId < 0) throw new RangeError(`a position cannot have the negative entry ${entryId}`);
    this.#at = { entryId: BigInt(entryId), term: BigInt(term), stream: BigInt(stream) }; // pg returns them as strings
    this.#fromOldest = !after;
  }

  async *run(wait: boolean, stopped: () => boolean): AsyncGenerator<Entry<R>, void> {
    const next = async (): Promise<StoredRow[]> =>
      (await this.session.nodes.persist(() => this.#page(), stopped)) ?? [];
    try {
      await next();
      const end = wait ? Infinity : (this.#tail ?? 0);
      while (this.#at.entryId < end && !stopped()) {
        for (const { entry_id: entryId, term, appended_at: appendedAt, ...row } of await next()) {
          if (stopped() || entryId > end) return;
          [this.#at, this.#fromOldest] = [{ ...this.#at, entryId, term }, false];
          yield { entryId, position: this.#at, appendedAt, row: row as R };
        }
      }
    } finally {
      this.session.close();
    }
  }

  /** Returns the next rows, if any. The first call only checks the position. */
  async #page(): Promise<StoredRow[]> {
    await this.session.open();
    try {
      const rows = this.#tail === undefined ? [] : await this.#read();
      await this.#check(); // afterwards, so that it covers a recovery or a rename just before the read
      return rows[0]?.entry_id === this.#at.entryId + 1n ? rows : [];
    } catch (cause) {
      if (hasCode(cause, "42P01") && this.#at.stream) throw this.#diverged("was dropped or renamed");
      if (!isTrimmed(cause)) throw cause;
      this.session.close();
      this.#tail = undefined; // the check tells whether an entry that is needed has gone
      throw new Temporary(String(cause));
    }
  }

  async #read(): Promise<StoredRow[]> {
    const [stream, last] = [quote(this.name), this.#at.entryId];
    if (last === this.#tail) {
      const tail = `SELECT entry_id FROM tail('${stream.replaceAll("'", "''")}', ${last + 1n})`;
      await this.session.execute(`BEGIN; DECLARE arrival CURSOR FOR ${tail}; FETCH 1 FROM arrival; COMMIT`);
    }
    // Pages grow while they are quick, and are small again after a failure: entries may have megabytes.
    const [began, limit] = [now(), this.#limit];
    this.#limit = 1;
    const sql = `SELECT * FROM ${stream} WHERE entry_id BETWEEN $1 AND $2`;
    const rows = await this.session.query<StoredRow>(sql, [last + 1n, last + BigInt(limit)]).catch((error: unknown) => {
      if (!hasCode(error, "XX001")) throw error;
      return this.session.query<StoredRow>(sql, [last + 1n, last + 1n]); // the entries before a lost one come first
    });
    this.#limit = now() - began < 500 ? Math.min(MAX_PAGE, 2 * rows.length + 8) : Math.ceil(limit / 2);
    return rows;
  }

  /** Throws unless the stream continues the position. */
  async #check(): Promise<void> {
    const { first, tail, fingerprint } = await describe(this.session, this.name);
    const { term, stream } = this.#at;
    const entryId = this.#fromOldest ? first - 1n : this.#at.entryId;
    if (stream && stream !== fingerprint) throw this.#diverged("was recreated or restored");
    if (entryId > tail) throw this.#diverged(`ends at entry ${tail}, before the position ${entryId}`);
    if (entryId + 1n < first) {
      throw new Trimmed(`stream "${this.name}" begins at entry ${first}, and entry ${entryId + 1n} is needed`);
    }
    const sql = `SELECT 1 FROM ${quote(this.name)} WHERE entry_id = $1 AND term <> $2`;
    if (term && entryId >= first && (await this.session.query(sql, [entryId, term])).length) {
      throw this.#diverged(`has another term at entry ${entryId} than the position`);
    }
    [this.#at, this.#tail] = [{ entryId, term, stream: fingerprint }, tail];
  }

  #diverged(how: string): Diverged {
    return new Diverged(`stream "${this.name}" ${how}`);
  }
}
