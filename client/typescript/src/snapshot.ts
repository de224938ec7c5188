// A call takes its values at once, since they are encoded later, and again for each attempt.

import { types } from "node:util";
import { Decimal } from "./decimal.js";
import { isOpaque, isRawJSON } from "./json.js";
import { temporalKind } from "./temporal.js";

/** Returns a copy that is encoded as the value would be now. What cannot be stored stays as it is, to be refused. */
export function snapshot<T>(value: T, copies = new Map<object, unknown>()): T {
  if (typeof value !== "object" || value === null) return value;
  return (copies.get(value) ?? copy(value, copies)) as T;
}

function copy(value: object, copies: Map<object, unknown>): unknown {
  if (Buffer.isBuffer(value)) return Buffer.from(value);
  if (types.isTypedArray(value) || types.isAnyArrayBuffer(value)) return value.slice(0);
  if (types.isDataView(value)) {
    return new DataView(value.buffer.slice(value.byteOffset, value.byteOffset + value.byteLength));
  }
  if (types.isDate(value)) return new Date(value.getTime());
  if (value instanceof Decimal || types.isBoxedPrimitive(value) || "toPostgres" in value) return value;
  if (isRawJSON(value) || temporalKind(value)) return value; // they cannot change, and a copy would be a plain object
  const toJSON: unknown = "toJSON" in value && value.toJSON;
  if (!Array.isArray(value) && typeof toJSON !== "function" && isOpaque(value)) return value;

  const prototype = Object.getPrototypeOf(value) as object | null;
  const twin = (Array.isArray(value) ? Array(value.length) : Object.create(prototype)) as object;
  copies.set(value, twin);
  const define = (key: string, each: unknown): unknown =>
    Object.defineProperty(twin, key, { value: each, enumerable: true });
  if (typeof toJSON === "function" && !Array.isArray(value)) { // it may read private fields, which the twin lacks
    const json: unknown = toJSON.call(value);
    const taken = json === value ? snapshot({ ...value }, copies) : snapshot(json, copies);
    define("toJSON", () => taken);
  } else if (Array.isArray(value)) {
    value.forEach((each: unknown, i) => ((twin as unknown[])[i] = snapshot(each, copies)));
  } else {
    for (const [key, each] of Object.entries(value)) define(key, snapshot(each, copies));
  }
  return twin;
}

/** Returns the values of the getters that an object's classes have. One that throws is kept as its error. */
export function readGetters(value: object): Map<string, () => unknown> {
  const getters = new Map<string, () => unknown>();
  let prototype = Object.getPrototypeOf(value) as object | null;
  for (; prototype && Object.getPrototypeOf(prototype); prototype = Object.getPrototypeOf(prototype) as object | null) {
    for (const [name, property] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
      if (!("get" in property) || getters.has(name) || Object.hasOwn(value, name)) continue;
      try {
        const taken = snapshot((value as Record<string, unknown>)[name]);
        getters.set(name, () => taken);
      } catch (error) {
        getters.set(name, () => {
          throw error;
        });
      }
    }
  }
  return getters;
}
