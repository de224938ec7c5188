import { quote } from "./stream.js";
import type { CallOptions, EntryIds, Queue, Row } from "./types.js";
import { encode, INT8 } from "./values.js";

const MAX_IDS = 10_000; // in a statement

type Repeat = (sql: string, params: unknown[], options?: CallOptions) => Promise<Row[]>;

/** Returns the controls of a consumer. `repeat` runs a statement until a node answers. */
export function queue(consumer: string, repeat: Repeat): Queue {
  const object = `CONSUMER ${quote(consumer)}`;

  async function alter(action: string, options?: CallOptions): Promise<void> {
    await repeat(`ALTER ${object} ${action}`, [], options);
  }

  async function change(sql: string, given: EntryIds, options?: CallOptions): Promise<bigint[]> {
    const ids = [given].flat().map((id) => encode(id, INT8, "an entry's id"));
    const changed: bigint[] = [];
    for (let i = 0; i < ids.length; i += MAX_IDS) {
      for (const row of await repeat(sql, [ids.slice(i, i + MAX_IDS)], options)) changed.push(row.entry_id as bigint);
    }
    return changed;
  }

  return {
    pause: (options) => alter("PAUSE", options),
    resume: (options) => alter("RESUME", options),
    async setMaxInFlight(limit, options) {
      if (!Number.isSafeInteger(limit) || limit < 0) throw new RangeError("the limit must be 0 or a positive integer");
      await alter(limit ? `SET (max_in_flight = ${limit})` : "RESET (max_in_flight)", options);
    },
    cancel: (ids, options) =>
      change(`SKIP ${object} ENTRIES $1${options?.running ? " INCLUDING RUNNING" : ""}`, ids, options),
    runNow: (ids, options) => change(`RETRY ${object} DELAYED $1`, ids, options),
    retry: (ids, options) => change(`RETRY ${object} PARKED $1`, ids, options),
  };
}
