// JSON that rounds no number, and drops no data.

import { randomUUID } from "node:crypto";
import { types } from "node:util";
import { Decimal } from "./decimal.js";

// A bigint or a Decimal passes through JSON.parse as a string with this prefix.
const MARK = randomUUID();

// TypeScript does not declare these.
export const { rawJSON, isRawJSON } = JSON as JSON & {
  rawJSON: (text: string) => unknown;
  isRawJSON: (value: unknown) => boolean;
};

/** Names a value in an error, without showing its contents. */
export function kindOf(value: unknown): string {
  if (value === null || value === undefined || typeof value === "number") return String(value);
  return `this ${value.constructor?.name || typeof value}`;
}

/**
 * Reports whether an object keeps its contents elsewhere than in its own properties, like a Map, a Blob or a Promise.
 * It uses no instanceof, because Jest gives its tests other built-in classes than Node's modules have.
 */
export function isOpaque(value: object): boolean {
  const builtIn = [types.isNativeError, types.isMap, types.isSet, types.isPromise, types.isArrayBufferView];
  if (builtIn.some((is) => is(value)) || Symbol.asyncIterator in value) return true;
  return !Object.keys(value).length && (Symbol.toStringTag in value || hidesState(value));
}

/** Reports whether one of an object's classes has getters, an iterator or private fields. Methods are no state. */
function hidesState(value: object): boolean {
  const prototype = Object.getPrototypeOf(value) as object | null;
  if (!prototype || !Object.getPrototypeOf(prototype)) return false;
  const hasGetters = Object.values(Object.getOwnPropertyDescriptors(prototype)).some((property) => "get" in property);
  const hasPrivateFields = String(prototype.constructor).includes("this.#"); // only the source shows them
  return hasGetters || hasPrivateFields || Symbol.iterator in prototype || hidesState(prototype);
}

/** Reports whether JSON.stringify would lose a value. Methods and undefined properties are no data. */
function isLost(value: unknown, isProperty: boolean): boolean {
  if (typeof value === "number") return !Number.isFinite(value);
  if (typeof value === "function") return !isProperty;
  if (typeof value === "object") return value !== null && !Array.isArray(value) && isOpaque(value);
  return typeof value === "symbol";
}

/** Is like JSON.stringify, but throws instead of losing data. With longNumbers, bigints and Decimals are numbers. */
export function formatJSON(root: unknown, target: string, longNumbers: boolean): string {
  function replace(this: Record<string, unknown>, key: string, given: unknown): unknown {
    const original = this[key]; // before its toJSON
    const value: unknown = types.isBoxedPrimitive(given) ? (given as object).valueOf() : given;
    if (longNumbers && original instanceof Decimal) return rawJSON(original.text);
    if (longNumbers && typeof value === "bigint") return rawJSON(`${value}`);
    if (original !== root && types.isTypedArray(value)) return value; // its JSON has each element, by index
    const isInvalidDate = value === null && types.isDate(original);
    if (!isInvalidDate && !isLost(value, original !== root && !Array.isArray(this))) return value;
    const advice = original instanceof Blob ? "pass await blob.arrayBuffer() to a bytea" : "convert it first";
    throw new TypeError(`${target} cannot store ${kindOf(original)}${key && ` in "${key}"`}: ${advice}`);
  }
  return JSON.stringify(root, replace);
}

const significantDigits = (text: string): string | undefined =>
  /[1-9](\d*[1-9])?/.exec(text.replace(/\.|e.*/gi, ""))?.[0];

function parseNumber(text: string): number | bigint | Decimal {
  const near = Number(text);
  if (/^-?\d{1,20}$/.test(text)) return Number.isSafeInteger(near) ? near : BigInt(text);
  return significantDigits(String(near)) === significantDigits(text) ? near : new Decimal(text);
}

/** Is like JSON.parse, but rounds no number. */
export function parseJSON(text: string): unknown {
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
