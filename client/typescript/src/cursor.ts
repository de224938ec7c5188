import type { FieldDef } from "pg";
import type { FullPosition, Page } from "./page.js";
import type { Position } from "./types.js";

/** A page, and what the node has said of the stream. */
export interface CheckedPage extends Page {
  tail?: bigint; // the stream's last entry, if a majority has confirmed it
  keyColumn?: FieldDef;
  key?: string; // the cursor's, in its comparable form
}

/** A position in a stream, which advances page by page, on any session. So the node keeps nothing for a slow reader. */
export class Cursor {
  at?: FullPosition; // without one, it begins with the oldest entry
  key?: (params: unknown[]) => string; // adds the given key to a statement, once the column's type is known

  constructor(readonly name: string, after?: Position, readonly givenKey?: unknown) {
    if (!after) return;
    const { entryId, term = 0n, stream = 0n } = after;
    if (entryId < 0) throw new RangeError(`a position cannot have the negative entry ${entryId}`);
    this.at = { entryId: BigInt(entryId), term: BigInt(term), stream: BigInt(stream) }; // pg returns them as strings
  }
}
