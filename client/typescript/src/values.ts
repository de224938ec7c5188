// How values pass between JavaScript and columns, where node-postgres alone would change them.

import { types } from "node:util";
import pg from "pg";
import { Decimal } from "./decimal.js";
import { formatJSON, kindOf, parseJSON } from "./json.js";
import { temporalKind, type TemporalValue, timeText } from "./temporal.js";

export const [INT8, VARCHAR, TIMESTAMPTZ, NUMERIC] = [20, 1043, 1184, 1700];
const [BYTEA, TEXT, JSON_TEXT, DATE, TIME, TIMESTAMP, UUID, JSONB] = [17, 25, 114, 1082, 1083, 1114, 2950, 3802];
const INTERVAL = 1186;
const [TEXTS, FLOATS] = [[TEXT, VARCHAR, 19, 1042], [700, 701]]; // with name and char; real and double precision
const [TEXT_ARRAY, INT8_ARRAY, NUMERIC_ARRAY, JSON_ARRAY, JSONB_ARRAY] = [1009, 1016, 1231, 199, 3807];
// date, timestamp, timestamptz and interval stay text. A Date has no microseconds, and would assume the local zone.
const [TIMES, TIME_ARRAYS] = [[DATE, TIMESTAMP, TIMESTAMPTZ, INTERVAL], [1182, 1115, 1185, 1187]];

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

/** The types of arrays, and of their elements. Those of other arrays need no special care. */
const ELEMENTS: Record<number, number> = {
  [TEXT_ARRAY]: TEXT, [INT8_ARRAY]: INT8, [JSON_ARRAY]: JSON_TEXT, [JSONB_ARRAY]: JSONB, 1001: BYTEA, 1003: TEXT,
  1014: TEXT, 1015: VARCHAR, 1021: 700, 1022: 701, 1115: TIMESTAMP, 1182: DATE, 1183: TIME, 1185: TIMESTAMPTZ,
  1187: INTERVAL,
};
const OTHER = 0;

/** The types that a value of Temporal fits. Any other would drop a part of it, or make up a zone. */
const TEMPORAL_TYPES: Record<string, number[]> = {
  Instant: [TIMESTAMPTZ], ZonedDateTime: [TIMESTAMPTZ], PlainDateTime: [TIMESTAMP], PlainDate: [DATE, TIMESTAMP],
  PlainTime: [TIME], Duration: [INTERVAL],
};

const isBytes = (value: unknown): value is ArrayBufferLike | ArrayBufferView =>
  types.isAnyArrayBuffer(value) || ArrayBuffer.isView(value);

/**
 * Returns a parameter that the node stores as the value, or throws. The driver alone would store [] in a jsonb column
 * as {}, and so an ArrayBuffer in any. The type is unknown for the parameters of a query. Errors name the target.
 */
export function encode(value: unknown, type: number | undefined, target: string): unknown {
  if (value === null || value === undefined) return null;
  if (type === JSON_TEXT || type === JSONB) return formatJSON(value, target, true);
  switch (typeof value) {
    case "string":
      if (/\p{Surrogate}/u.test(value)) throw new TypeError(`${target} cannot store half of a surrogate pair`);
      return type === BYTEA ? Buffer.from(value) : value;
    case "number":
      if (type === INT8 && !Number.isSafeInteger(value)) {
        throw new RangeError(`the number ${value} for ${target} is not an exact integer: pass a bigint`);
      }
      return Object.is(value, -0) && FLOATS.includes(type ?? OTHER) ? "-0" : value;
    case "bigint":
    case "boolean":
      return value;
    case "object":
      return encodeObject(value, type, target);
    default:
      return refuse(value, target);
  }
}

function refuse(value: unknown, target: string): never {
  throw new TypeError(`${target} cannot store ${kindOf(value)}: convert it first`);
}

function encodeObject(value: object, type: number | undefined, target: string): unknown {
  const takesText = type === undefined || type === BYTEA || TEXTS.includes(type);
  if (value instanceof Decimal) return value.text;
  if (types.isBoxedPrimitive(value)) return encode(value.valueOf(), type, target);
  if (types.isDate(value)) return Number.isNaN(value.getTime()) ? refuse(value, target) : encodeDate(value, type);
  const kind = temporalKind(value);
  if (kind) {
    if (takesText) return encode((value as TemporalValue).toJSON(), type, target);
    const text = timeText(value as TemporalValue);
    // The node cannot read a leading sign, as in a negative duration or a year of six digits.
    return TEMPORAL_TYPES[kind]?.includes(type) && !/^[+-]/.test(text) ? text : refuse(value, target);
  }
  if (isBytes(value)) {
    // The node takes bytes for the binary form of the type, so an integer would store "1234" as 825373492.
    if (!takesText && !(type === UUID && value.byteLength === 16)) refuse(value, target);
    return ArrayBuffer.isView(value) ? value : Buffer.from(value);
  }
  if (Array.isArray(value) && type !== BYTEA) {
    if (type !== undefined && TIMES.includes(type)) refuse(value, target); // their input skips braces
    return encodeArray(value, type && (takesText ? TEXT : (ELEMENTS[type] ?? OTHER)), target);
  }
  if ("toPostgres" in value && typeof value.toPostgres === "function") return value;
  const json = formatJSON(value, target, type === BYTEA);
  if (type === BYTEA) return Buffer.from(json); // as text, its backslashes would be escapes
  if (takesText) return json; // with the quotes of a string, as the driver writes it: stored keys depend on that
  if (json.startsWith('"')) return encode(JSON.parse(json), type, target); // such as a library's date
  return /^[{[]/.test(json) ? refuse(value, target) : json;
}

function encodeArray(values: unknown[], type: number | undefined, target: string): unknown[] {
  return values.map((value) => {
    if (type === JSON_TEXT || type === JSONB) return encode(value, type, target);
    if (isBytes(value) && type !== BYTEA && type !== undefined) refuse(value, target); // it would become its hex digits
    return Array.isArray(value) ? encodeArray(value, type, target) : encode(value, type, target);
  });
}

/** The driver writes the local time, and cuts the seconds off the offset that a zone had before standard time. */
function encodeDate(date: Date, type = OTHER): Date | string {
  if ([DATE, TIME, TIMESTAMP].includes(type) || date.getSeconds() === date.getUTCSeconds()) return date;
  const year = date.getUTCFullYear();
  const text = date.toISOString().replace(/^[+-]?\d+/, String(year < 1 ? 1 - year : year).padStart(4, "0"));
  return year < 1 ? `${text} BC` : text;
}
