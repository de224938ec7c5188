/** The base of this package's errors. A statement that the cluster refuses throws pg's own DatabaseError. */
export class WalleError extends Error {
  override name = this.constructor.name;
}

/** No node has served the call in time. Nothing was appended. */
export class Unavailable extends WalleError {}

/** The rows may or may not be in the stream, or a statement of execute may or may not have run. */
export class UnknownOutcome extends WalleError {}

/** A unique key exists, or a version is not the next one of its key. Nothing was appended. */
export class Conflict extends WalleError {
  constructor(readonly currentVersion: bigint, cause: Error) {
    super(cause.message, { cause });
  }
}

/** The claim has ended. Nothing was appended. */
export class NotLeader extends WalleError {}

/** The entries that a reader needs next have been trimmed. */
export class Trimmed extends WalleError {}

/** A position is not in the stream, because that was dropped, recreated, restored or recovered. */
export class Diverged extends WalleError {}

/** Thrown by a handler: the job is parked at once, with this message. */
export class Park extends WalleError {}

/** Thrown by a handler: the job comes again after the delay, 30 days at most, and has not used an attempt. */
export class Postpone extends WalleError {
  constructor(readonly delayMs = 0) {
    super(`postponed for ${delayMs} ms`);
    this.delayMs = Math.ceil(Math.min(Math.max(delayMs, 0), 30 * 86_400_000));
    if (Number.isNaN(this.delayMs)) throw new RangeError("the delay is not a number");
  }
}

/** A leader's follow without wait was stopped before the end of the stream. Leave it to lead. */
export class Stopped extends WalleError {}
