import type { Position } from "./types.js";

/** Returns a position as text, such as the id of a server-sent event. */
export const formatPosition = ({ entryId, term = 0n, stream = 0n }: Position): string => `${entryId}:${term}:${stream}`;

/** Reads the text of formatPosition, and throws a SyntaxError for any other. */
export function parsePosition(text: string): Required<Position> {
  const numbers = /^\d{1,19}:\d{1,19}:-?\d{1,19}$/.test(text) ? text.split(":").map(BigInt) : [];
  const [entryId, term, stream] = numbers.filter((n) => n === BigInt.asIntN(64, n));
  if (stream === undefined) throw new SyntaxError(`${JSON.stringify(text)} is not a position`);
  return { entryId: entryId!, term: term!, stream };
}
