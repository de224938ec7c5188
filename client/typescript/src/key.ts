// The node converts the keys that a program gives, so they compare exactly as the stored ones do.

import type { FieldDef } from "pg";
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

/**
 * Returns a function that adds a value to the parameters of a statement. Its result is SQL for the key that a row with
 * this value gets, after the column's casts and rounding.
 */
export async function keyExpression(
  session: Session, stream: string, column: FieldDef | undefined, value: unknown,
): Promise<(params: unknown[]) => string> {
  if (!column) throw new WalleError(`stream "${stream}" has no key`);
  const parameter = encode(value, column.dataTypeID, `key "${column.name}"`);
  const type = await typeName(session, column.dataTypeID, column.dataTypeModifier);
  return (params) => {
    const n = `$${params.push(parameter)}`;
    // A cast to varchar(n) would cut a long text down to another key. The column cuts only spaces.
    return column.dataTypeID === VARCHAR ? `greatest(${n}::text::${type}::text, rtrim(${n}::text))` : `${n}::${type}`;
  };
}

/** Returns the node's text for that key. */
export async function storedKey(session: Session, { name, key, columns }: Stream, value: unknown): Promise<string> {
  const [params, expression] = [[], await keyExpression(session, name, columns.get(key ?? ""), value)];
  return (await session.scan(`SELECT ${expression(params)}`, params, Infinity)).rows[0]![0]!;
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
