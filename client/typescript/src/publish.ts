import { Conflict, UnknownOutcome, WalleError } from "./errors.js";
import { storedKey } from "./key.js";
import { now } from "./lease.js";
import { hasCode, leavesDoubt, refusal, type Session } from "./session.js";
import { describe, insert, knows, quote, type Stream, withGetters } from "./stream.js";
import type { Receipt, Row } from "./types.js";

/** Reports whether the stream would recognize all rows if they came again. */
const canRepeat = (stream: Stream, rows: Row[]): boolean =>
  stream.unique || (stream.key !== null && rows.every((row) => row.version));

/**
 * One call of publish, across its attempts.
 *
 * The first attempt is a plain INSERT, so of two programs that publish equal rows with one version, only one succeeds.
 * Only an attempt after an unknown outcome has ON CONFLICT, and it goes to the same stream, whichever has the name.
 */
export class Publication {
  #doubt?: Stream; // the stream that may have the rows

  constructor(
    readonly session: Session,
    readonly known: Map<string, Stream>,
    readonly name: string,
    readonly idempotent: boolean,
  ) {}

  async run(rows: Row[]): Promise<Receipt> {
    try {
      return await this.session.nodes.retry(() => this.#attempt(rows), () => now() >= this.session.deadline);
    } catch (cause) {
      const facts = refusal(cause)?.dataType ?? "";
      // A version that is taken stays so, but a hole may be filled before the earlier attempt arrives.
      if ((this.#doubt && !hasCode(cause, "23505")) || facts.includes("compared=false")) {
        throw new UnknownOutcome(`the rows may be in "${this.name}": ${String(cause)}`, { cause });
      }
      const version = /current_version=(\d+)/.exec(facts)?.[1];
      throw version ? new Conflict(BigInt(version), cause as Error) : cause;
    }
  }

  /** Rows that do not fit the cached columns get a second try, because the stream may have been recreated. */
  async #attempt(rows: Row[]): Promise<Receipt> {
    const cached = this.known.has(this.name);
    try {
      return await this.#insert(rows);
    } catch (error) {
      const misfit = error instanceof TypeError || error instanceof RangeError || hasCode(error, "42703", "22P");
      if (!cached || !misfit) throw error;
      this.known.delete(this.name);
      return this.#insert(rows);
    }
  }

  async #insert(rows: Row[]): Promise<Receipt> {
    const stream = await this.#target(rows);
    rows = withGetters(stream, rows);
    // With a version, ON CONFLICT compares the values too.
    if (stream.unique) rows = rows.map((row) => ({ ...row, version: row.version ?? 1 }));
    const repeatable = canRepeat(stream, rows);
    if (this.#doubt && !repeatable) {
      throw new WalleError("the table now declares a column version, so they cannot be sent again");
    }
    if (this.idempotent && !repeatable) {
      throw new TypeError("idempotent needs a stream with a unique key, or a version in each row");
    }
    const [sql, params] = insert(stream, rows);
    const skip = this.#doubt || this.idempotent ? "ON CONFLICT DO NOTHING" : "";
    const returning = `RETURNING entry_id AS "entryId"${stream.key ? ", version" : ""}`;
    try {
      const last = (await this.session.query<Receipt>(`${sql} ${skip} ${returning}`, params))[rows.length - 1];
      if (last) return last;
    } catch (cause) {
      this.known.delete(this.name);
      if (!leavesDoubt(cause)) throw cause;
      this.#doubt = stream;
      if (repeatable) throw cause;
      throw new WalleError("without a unique key or versions they cannot be sent again", { cause });
    }
    this.#doubt = stream;
    return this.#find(stream.fingerprint, rows.at(-1)!);
  }

  /** Looks the stream up, and ties the session to it. */
  async #target(rows: Row[]): Promise<Stream> {
    await this.session.open();
    let stream = this.known.get(this.name);
    if (!stream || !knows(stream, rows) || (this.idempotent && !canRepeat(stream, rows))) stream = await this.#lookUp();
    if (this.#doubt && this.#doubt.fingerprint !== stream.fingerprint) {
      throw new WalleError("the name has passed to another stream");
    }
    if (this.session.streamId !== stream.id) await this.session.query(`SET shared_stream_id = '${stream.id}'`);
    this.session.streamId = stream.id;
    return stream;
  }

  async #lookUp(): Promise<Stream> {
    const stream = await describe(this.session, this.name);
    if (!stream.shared) {
      throw new WalleError(`stream "${this.name}" is not shared: use lead, or create it WITH (writers = 'any')`);
    }
    this.known.set(this.name, stream);
    return stream;
  }

  /** Gets the receipt of a row that the node has skipped. The key's type may have changed since it was cached. */
  async #find(fingerprint: bigint, row: Row): Promise<Receipt> {
    const stream = await this.#lookUp();
    const key = stream.key!;
    const [found] = await this.session.query<Receipt>(
      `SELECT entry_id AS "entryId", version FROM ${quote(this.name)} WHERE ${quote(key)} = $1 AND version = $2`,
      [await storedKey(this.session, stream, row[key]), row.version],
    );
    if (found && (await this.#lookUp()).fingerprint === fingerprint) return found;
    throw new WalleError("the entry of an earlier attempt cannot be found");
  }
}
