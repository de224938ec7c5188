// How values pass between JavaScript and columns, where node-postgres alone would change them.

import { randomUUID } from "node:crypto";
import pg from "pg";
import { Decimal } from "./decimal.js";

const [BYTEA, INT8, JSON_TEXT, JSONB] = [17, 20, 114, 3802];
const [TEXT_ARRAY, INT8_ARRAY, NUMERIC_ARRAY, JSON_ARRAY, JSONB_ARRAY] = [1009, 1016, 1231, 199, 3807];
// date, timestamp, timestamptz and interval stay text. A Date has no microseconds, and would assume the local zone.
const [TIMES, TIME_ARRAYS] = [[1082, 1114, 1184, 1186], [1182, 1115, 1185, 1187]];

// Node 20 has no JSON.rawJSON, so a bigint or a Decimal passes through JSON as a string with this prefix.
const MARK = randomUUID();
const MARKED = new RegExp(`"${MARK}([^"]+)"`, "g");

function mark(this: Record<string, unknown>, key: string, value: unknown): unknown {
  const original = this[key]; // before its toJSON
  if (original instanceof Decimal) return MARK + original.text;
  return typeof value === "bigint" ? `${MARK}${value}` : value;
}

function formatJSON(value: unknown): string | null {
  if (value === null || value === undefined) return null;
  return JSON.stringify(value, mark).replace(MARKED, "$1");
}

const significantDigits = (text: string): string | undefined =>
  /[1-9](\d*[1-9])?/.exec(text.replace(/\.|e.*/gi, ""))?.[0];

function parseNumber(text: string): number | bigint | Decimal {
  const near = Number(text);
  if (/^-?\d{1,20}$/.test(text)) return Number.isSafeInteger(near) ? near : BigInt(text);
  return significantDigits(String(near)) === significantDigits(text) ? near : new Decimal(text);
}

/** Is like JSON.parse, but rounds no number. */
function parseJSON(text: string): unknown {
  if (!/[\d.]{16}|\de[+-]?\d{3}/i.test(text)) return JSON.parse(text);
  let inString = false;
  const marked = text.replace(/\\.|"|-?\d[\d.eE+-]*/g, (token) => {
    if (token === '"') inString = !inString;
    const rounded = !inString && token !== '"' && typeof parseNumber(token) !== "number";
    return rounded ? `"${MARK}${token}"` : token;
  });
  const root: Record<string, unknown> = { value: JSON.parse(marked) };
  const parents = [root]; // a reviver would overflow the stack on a deep document
  for (const parent of parents) {
    for (const [key, value] of Object.entries(parent)) {
      if (typeof value === "string" && value.startsWith(MARK)) parent[key] = parseNumber(value.slice(MARK.length));
      else if (value && typeof value === "object") parents.push(value as typeof root);
    }
  }
  return root.value;
}

type Parser = (text: string) => unknown;
const standardParser = pg.types.getTypeParser as (oid: number) => Parser;

function arrayOf(parse: Parser): Parser {
  const convert = (value: unknown): unknown =>
    Array.isArray(value) ? value.map(convert) : typeof value === "string" ? parse(value) : value;
  return (text) => convert(standardParser(TEXT_ARRAY)(text));
}

const PARSERS: Record<number, Parser> = {
  [INT8]: BigInt,
  [JSON_TEXT]: parseJSON,
  [JSONB]: parseJSON,
  [INT8_ARRAY]: arrayOf(BigInt),
  [NUMERIC_ARRAY]: arrayOf(String),
  [JSON_ARRAY]: arrayOf(parseJSON),
  [JSONB_ARRAY]: arrayOf(parseJSON),
  ...Object.fromEntries(TIMES.map((oid) => [oid, String])),
  ...Object.fromEntries(TIME_ARRAYS.map((oid) => [oid, arrayOf(String)])),
};

export const getTypeParser = (oid: number): Parser => PARSERS[oid] ?? standardParser(oid);

/** Returns a parameter that reads back as the value. The driver alone would store [] in a jsonb column as {}. */
export function encode(types: Map<string, number>, column: string, value: unknown): unknown {
  const type = types.get(column);
  if (type === INT8 && typeof value === "number" && !Number.isSafeInteger(value)) {
    throw new RangeError(`the number ${value} for column "${column}" is not an exact integer: pass a bigint`);
  }
  if (type === JSON_TEXT || type === JSONB) return formatJSON(value);
  if ((type === JSON_ARRAY || type === JSONB_ARRAY) && Array.isArray(value)) return value.map(formatJSON);
  if (value instanceof Decimal) return value.text;
  return type === BYTEA && typeof value === "string" ? Buffer.from(value) : value;
}
