import { clamp, now } from "./lease.js";
import type { RawRow, RawRows, Session } from "./session.js";
import type { Entry, Position } from "./types.js";
import { getTypeParser } from "./values.js";

const MAX_ROWS = 512;
export const MAX_PAGE_BYTES = 4 << 20;

export type FullPosition = Required<Position>;

/** The entries up to a position: all of them, or those of one key. */
export interface Page extends RawRows {
  end: FullPosition;
}

// A stream's columns begin with entry_id, term and appended_at.
export const entryIdOf = (row: RawRow): bigint => BigInt(row[0]!);
export const positionOf = (row: RawRow, stream: bigint): FullPosition =>
  ({ entryId: entryIdOf(row), term: BigInt(row[1]!), stream });

/** Decodes a row. Each follower does so by itself, because its program may change the values. */
export function toEntry<R>({ fields }: RawRows, raw: RawRow, stream: bigint): Entry<R> {
  const values = fields.slice(3).map(({ name, dataTypeID }, i) => {
    const text = raw[i + 3] ?? null;
    return [name, text === null ? null : getTypeParser(dataTypeID)(text)];
  });
  const position = positionOf(raw, stream);
  return { entryId: position.entryId, position, appendedAt: raw[2]!, row: Object.fromEntries(values) as R };
}

/** Chooses how many rows to ask for. Pages grow while they are quick and small, and have one row after a failure. */
export class Pager {
  #limit: number;

  constructor(firstLimit: number) {
    this.#limit = firstLimit;
  }

  /** Runs the statement that sql returns for a limit. `whole` tells that neither limit nor budget has cut the rows. */
  async read(
    session: Session, budget: number, sql: (limit: number) => string, params: unknown[] = [],
  ): Promise<RawRows & { whole: boolean }> {
    const [began, limit] = [now(), this.#limit];
    this.#limit = 1;
    const found = await session.scan(sql(limit), params, budget);
    const count = found.rows.length;
    const quick = now() - began < 500 ? 2 * count + 8 : limit / 2;
    const fitting = count ? budget / 2 / (found.bytes / count) : limit;
    this.#limit = clamp(Math.floor(Math.min(quick, fitting)), 1, MAX_ROWS);
    return { ...found, whole: count < limit && found.bytes < budget };
  }
}
