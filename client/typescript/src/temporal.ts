// The values of Temporal. They are recognized without instanceof, so those of a polyfill or of Jest work too.

/** Returns the class of a value of Temporal, such as "Instant". */
export function temporalKind(value: object): string | undefined {
  const tag: unknown = Symbol.toStringTag in value && value[Symbol.toStringTag];
  return typeof tag === "string" && tag.startsWith("Temporal.") ? tag.slice("Temporal.".length) : undefined;
}

export interface TemporalValue {
  toJSON(): string;
  toInstant?(): TemporalValue;
}

/** Returns the input for a column of dates, times or intervals, which cannot take the name of a zone. */
export function timeText(value: TemporalValue): string {
  return (value.toInstant?.() ?? value).toJSON();
}
