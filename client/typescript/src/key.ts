// The node converts the keys that a program gives, so they compare exactly as the stored ones do.

import { WalleError } from "./errors.js";
import type { Session } from "./session.js";
import type { Stream } from "./stream.js";
import { encode, NUMERIC, TIMESTAMPTZ, VARCHAR } from "./values.js";

const typeNames = new Map<string, string>(); // they are the same in all clusters

async function typeName(session: Session, oid: number, modifier: number): Promise<string> {
  const sql = `SELECT format_type(${oid}, ${modifier}) AS name`;
  if (!typeNames.has(sql)) typeNames.set(sql, (await session.query<{ name: string }>(sql))[0]!.name);
  return typeNames.get(sql)!;
}

/** Returns the node's text for the key that a row with this value gets, after the column's casts and rounding. */
export async function storedKey(session: Session, stream: Stream, value: unknown): Promise<string> {
  if (stream.key === null) throw new WalleError(`stream "${stream.name}" has no key`);
  const { dataTypeID: oid, dataTypeModifier: modifier } = stream.columns.get(stream.key)!;
  const parameter = encode(value, oid, `key "${stream.key}"`);
  const type = await typeName(session, oid, modifier);
  // A cast to varchar(n) would cut a long text down to another key. The column cuts only spaces.
  const cast = oid === VARCHAR ? `greatest($1::text::${type}::text, rtrim($1::text))` : `$1::${type}`;
  return (await session.scan(`SELECT ${cast}`, [parameter], Infinity)).rows[0]![0]!;
}

/** Returns a form of a key's text that depends neither on the column's present scale nor on the session's zone. */
export function comparable(text: string, oid: number): string {
  if (oid === NUMERIC) return text.includes(".") ? text.replace(/\.?0*$/, "") : text;
  const time = oid === TIMESTAMPTZ && /^(\d+)-(\d+)-(\d+) ([\d:]+)(\.\d+|)([+-])([\d:]+)( BC)?$/.exec(text);
  if (!time) return text;
  const [, year, month, day, clock, fraction, sign, offset, bc] = time;
  const seconds = (hms = ""): number => hms.split(":").reduce((sum, part, i) => sum + Number(part) * 60 ** (2 - i), 0);
  const midnight = new Date(0).setUTCFullYear(bc ? 1 - Number(year) : Number(year), Number(month) - 1, Number(day));
  if (Number.isNaN(midnight)) return text; // beyond the years of a Date
  return `${midnight / 1000 + seconds(clock) - (sign === "-" ? -1 : 1) * seconds(offset)}${fraction}`;
}
