import type { FieldDef } from "pg";
import { isOpaque, kindOf } from "./json.js";
import { Temporary } from "./nodes.js";
import type { Session } from "./session.js";
import { readGetters, snapshot } from "./snapshot.js";
import type { Row } from "./types.js";
import { encode } from "./values.js";

const MAX_PARAMETERS = 65535;

// The fingerprint is that of the Go client, so programs can exchange their positions.
const FINGERPRINT = "((extract(epoch FROM created_at) - 946684800) * 1000000)::bigint # (stream_id::bigint << 32)";
const DESCRIBE = `SELECT name, stream_id::bigint AS id, tail_entry_id AS tail, key,
  writers = 'any' AS shared, key_constraint IS NOT NULL AS unique, ${FINGERPRINT} AS fingerprint
  FROM walle.streams WHERE name = $1`;

/** The stream that a name has meant at one moment. */
export interface Stream {
  name: string;
  id: bigint;
  fingerprint: bigint; // unlike the id, it does not repeat in other clusters
  tail: bigint;
  key: string | null;
  shared: boolean;
  unique: boolean;
  columns: Map<string, FieldDef>;
}

export type StoredRow = Row & { entry_id: bigint; term: bigint; appended_at: string };

export function quote(name: string): string {
  if (!name || name.includes("\0")) throw new TypeError(`${JSON.stringify(name)} is not a valid name`);
  return `"${name.replaceAll('"', '""')}"`;
}

/** Returns a stream's name as the argument of a function. */
export const literal = (name: string): string => `'${quote(name).replaceAll("'", "''")}'`;

export async function describe(session: Session, name: string): Promise<Stream> {
  const { fields } = await session.execute(`SELECT * FROM ${quote(name)} WHERE entry_id < 0`);
  const [row] = await session.query<Omit<Stream, "columns">>(DESCRIBE, [name]);
  if (!row) throw new Temporary(`"${name}" is not listed in walle.streams`);
  const columns = new Map(fields.map((field) => [field.name, field]));
  if (row.key !== null && !columns.has(row.key)) throw new Temporary(`the key of "${name}" has just changed`);
  return { ...row, columns };
}

/** Reports whether the stream still has its name, as far as the node knows without asking others. */
export async function keepsName(session: Session, { name, fingerprint }: Stream): Promise<boolean> {
  await session.execute("SET read_consistency = 'local'");
  try {
    const sql = `SELECT name FROM walle.streams WHERE name = $1 AND ${FINGERPRINT} = $2`;
    return (await session.query(sql, [name, fingerprint])).length > 0;
  } finally {
    if (session.isOpen) await session.execute("SET read_consistency = 'linearizable'");
  }
}

const gettersOf = new WeakMap<Row, Map<string, () => unknown>>(); // for the results of toRows that have some

export function toRows(rows: object | object[]): Row[] {
  const copies = new Map<object, unknown>();
  return [rows].flat().map((row: unknown) => {
    if (typeof row !== "object" || !row || isOpaque(row)) {
      throw new TypeError(`a row is an object with a property for each column, not ${kindOf(row)}`);
    }
    const taken = Object.fromEntries(Object.entries(row).map(([name, value]) => [name, snapshot(value, copies)]));
    const getters = readGetters(row);
    if (getters.size) gettersOf.set(taken, getters);
    return taken;
  });
}

/** Adds to the results of toRows the values of those getters that are named after a declared column. */
export function withGetters({ columns, shared, key }: Stream, rows: Row[]): Row[] {
  const assigned = ["entry_id", "term", "appended_at", ...(shared && key !== null ? ["version"] : [])];
  return rows.map((row) => {
    const named = [...(gettersOf.get(row) ?? [])].filter(([name]) => columns.has(name) && !assigned.includes(name));
    return named.length ? { ...row, ...Object.fromEntries(named.map(([name, read]) => [name, read()])) } : row;
  });
}

export const knows = (stream: Stream, rows: Row[]): boolean =>
  rows.every((row) => Object.keys(row).every((column) => stream.columns.has(column)));

/** Returns an INSERT and its parameters. A column that a row leaves out gets its default. */
export function insert(stream: Stream, rows: Row[]): [string, unknown[]] {
  const columns = [...new Set(rows.flatMap((row) => Object.keys(row)))];
  const params: unknown[] = [];
  const place = (row: Row, column: string): string => {
    if (!Object.hasOwn(row, column) || row[column] === undefined) return "DEFAULT";
    return `$${params.push(encode(row[column], stream.columns.get(column)?.dataTypeID, `column "${column}"`))}`;
  };
  const values = rows.map((row) => `(${columns.map((column) => place(row, column)).join()})`);
  if (params.length === 0 || params.length > MAX_PARAMETERS) {
    throw new RangeError(`an append needs from 1 to ${MAX_PARAMETERS} values, not ${params.length}`);
  }
  return [`INSERT INTO ${quote(stream.name)} (${columns.map(quote).join()}) VALUES ${values.join()}`, params];
}
