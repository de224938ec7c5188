// Imitates walle.read() on a node of release 0.6 or earlier: check the position, read a page, and check again. The
// reads are linearizable, so a node that is cut off from its peers fails them, and does not seem idle.

import type { CheckedPage, Cursor } from "./cursor.js";
import { Diverged, Trimmed } from "./errors.js";
import { comparable, storedKey } from "./key.js";
import { Temporary } from "./nodes.js";
import { type FullPosition, type Page, Pager, positionOf } from "./page.js";
import { hasCode, isTrimmed, type Session } from "./session.js";
import { describe, literal, quote, type Stream } from "./stream.js";

/** How many entries one statement searches for a key. A node whose index is behind has to scan them in time. */
const MAX_SEARCH = 1n << 20n;

const pagers = new WeakMap<Cursor, Pager>();

export async function readOlder(
  session: Session, cursor: Cursor, budget: number, waitMs: number,
): Promise<CheckedPage> {
  try {
    return await readChecked(session, cursor, budget, waitMs);
  } catch (error) {
    if (hasCode(error, "42P01") && cursor.at?.stream) {
      throw new Diverged(`stream "${cursor.name}" was dropped or renamed, or the role has lost all rights on it`);
    }
    if (!isTrimmed(error) && !hasCode(error, "42703") && !(error instanceof Trimmed && !cursor.at)) throw error;
    session.close(); // it may be in a transaction
    throw new Temporary(String(error)); // the next check tells whether the trim or the key's new name matters
  }
}

async function readChecked(session: Session, cursor: Cursor, budget: number, waitMs: number): Promise<CheckedPage> {
  const stream = await describe(session, cursor.name);
  if (cursor.at) await check(session, stream, cursor.at);
  const at = { entryId: stream.first - 1n, term: 0n, ...cursor.at, stream: stream.fingerprint };
  if (at.entryId === stream.tail && waitMs) {
    await session.execute(`BEGIN; SET LOCAL fetch_timeout = ${waitMs}; DECLARE arrival CURSOR FOR
      SELECT entry_id FROM tail(${literal(stream.name)}, ${at.entryId + 1n}); FETCH 1 FROM arrival; COMMIT`);
    return readChecked(session, cursor, budget, 0);
  }
  const keyColumn = stream.columns.get(stream.key ?? "");
  const key = cursor.key && (await storedKey(session, stream, cursor.givenKey));
  const facts = { tail: stream.tail, keyColumn, key: key && comparable(key, keyColumn!.dataTypeID) };
  if (at.entryId === stream.tail || !budget) return { ...facts, fields: [], rows: [], bytes: 0, end: at };
  if (!pagers.has(cursor)) pagers.set(cursor, new Pager(64));
  const attempt = (): Promise<Page> => select(session, stream, pagers.get(cursor)!, at, budget, key);
  const page = await attempt().catch((error: unknown) => {
    if (!hasCode(error, "XX001")) throw error;
    return attempt(); // now one row: the entries before a lost one come first
  });
  await session.open(); // rows far beyond the budget close the session
  const afterwards = await describe(session, cursor.name);
  await check(session, afterwards, at);
  if (afterwards.key !== stream.key) throw new Temporary("the key has just been renamed");
  return { ...facts, ...page };
}

/** The last page of a key ends where its search does, or a trim would overtake a quiet key. */
async function select(
  session: Session, stream: Stream, pager: Pager, at: FullPosition, budget: number, key?: string,
): Promise<Page> {
  const entryId = stream.tail < at.entryId + MAX_SEARCH ? stream.tail : at.entryId + MAX_SEARCH;
  const keys = key === undefined ? [] : [key];
  const term = keys.length ? await termAt(session, stream, entryId) : 0n; // first, so that a check notices a recovery
  const sql = `SELECT * FROM ${quote(stream.name)} WHERE entry_id BETWEEN ${at.entryId + 1n} AND ${entryId}
    ${keys.length ? `AND ${quote(stream.key!)} = $1` : ""} ORDER BY entry_id`;
  const found = await pager.read(session, budget, (limit) => `${sql} LIMIT ${limit}`, keys);
  const last = found.rows.length ? positionOf(found.rows.at(-1)!, at.stream) : at;
  return { ...found, end: found.whole && term ? { ...at, entryId, term } : last };
}

async function termAt(session: Session, { name }: Stream, entryId: bigint): Promise<bigint | undefined> {
  const sql = `SELECT term FROM ${quote(name)} WHERE entry_id = $1`;
  return (await session.query<{ term: bigint }>(sql, [entryId]))[0]?.term;
}

/** Throws unless the stream continues the position. */
async function check(session: Session, found: Stream, { entryId, term, stream }: FullPosition): Promise<void> {
  const { name, first, tail, fingerprint } = found;
  const diverged = (how: string): Diverged => new Diverged(`stream "${name}" ${how}`);
  if (stream && stream !== fingerprint) {
    throw diverged("was recreated or restored (after an erasure, see docs/guide/erase.md for how to go on)");
  }
  if (entryId > tail) throw diverged(`ends at entry ${tail}, before the position ${entryId}`);
  if (entryId + 1n < first) {
    throw new Trimmed(`stream "${name}" begins at entry ${first}, and entry ${entryId + 1n} is needed`);
  }
  if (term && entryId >= first && ((await termAt(session, found, entryId)) ?? term) !== term) {
    throw diverged(`has another term at entry ${entryId} than the position`);
  }
}
