// The public types. None of them names a type of pg, so users need no @types/pg.

import type { ConnectionOptions } from "node:tls";

/** Values by the names of their columns. A column of type bigint has a bigint. */
export type Row = Record<string, unknown>;

export interface ClientOptions {
  /** As in node-postgres. Parameters of the URL, such as sslmode, take precedence. */
  ssl?: boolean | ConnectionOptions;
  /** Is told of failed jobs, lost claims, and a cluster that stays unreachable. The default is console.warn. */
  warn?: (message: string, cause?: unknown) => void;
}

export interface Timed {
  /** How long to keep trying. The default is 30,000. */
  timeoutMs?: number;
}

export interface Stoppable {
  /** Ends the call in an orderly way. Only query then throws. */
  signal?: AbortSignal;
}

export interface LeadOptions extends Stoppable {
  /** What others see of this program while it leads, such as its address. */
  name?: string;
  /** How long the others wait if this program crashes. The default is the stream's lease. */
  leaseMs?: number;
}

export interface PublishOptions extends Timed {
  /** Makes it a success, and not a Conflict, if the stream has the same rows already. */
  idempotent?: boolean;
}

export interface FollowOptions extends Stoppable {
  /** The default is to begin with the oldest entry that the stream keeps. */
  after?: Position;
  /** If false, the loop ends after the entries that were acknowledged when it began. */
  wait?: boolean;
}

export interface WorkOptions extends Stoppable {
  /** How many jobs run at once, at most 10,000. The default is 1. */
  handlers?: number;
  /** How long jobs stay active after the signal. The default is 10,000. */
  graceMs?: number;
  /** The worker that walle.deliveries shows. */
  name?: string;
}

/** Where the last row of a publish is. It has a version if the stream has a key. */
export interface Receipt {
  entryId: bigint;
  version?: bigint;
}

/** Names an entry. The term and the stream tell it from others with the same id. */
export interface Position {
  readonly entryId: bigint;
  readonly term?: bigint;
  readonly stream?: bigint;
}

/** A committed entry. Store its position with whatever you derive from it. */
export interface Entry<R = Row> {
  entryId: bigint;
  position: Required<Position>;
  appendedAt: string;
  row: R;
}

/** The time for which no other program has a claim or a job. A lease that has ended stays so. */
export interface Lease {
  /** How long the lease lasts if no further renewal succeeds. It makes no request. */
  readonly remainingMs: number;
  /** Whether to go on working: the lease lasts, and the program is not shutting down. */
  readonly active: boolean;
  /** Aborts when active becomes false. Unlike active, it is late if the event loop is blocked. */
  readonly signal: AbortSignal;
  /** Sleeps, but only while active. Returns active. */
  sleep(ms: number): Promise<boolean>;
}

/** The leadership of a stream. It renews itself, and moves to another node if its node fails. */
export interface Claim extends Lease {
  /** The fencing token for other systems: every later claim has a greater one. */
  readonly term: bigint;
  /** The id of the last entry. At first it is where the previous leader stopped. */
  readonly tail: bigint;
  /**
   * Appends a row, or an array of rows atomically, exactly once and in the order of the calls. Returns the last id.
   * UnknownOutcome ends the claim, and the next leader finds out by reading. Other errors have appended nothing.
   */
  append(rows: object | object[], options?: Timed): Promise<bigint>;
}

/** An entry that a handler has. Once it is not active, stop, which hands the job back. */
export interface Job<R = Row> extends Lease {
  readonly entryId: bigint;
  readonly term: bigint;
  readonly appendedAt: string;
  /** Counts from 1. */
  readonly attempt: number;
  readonly row: R;
}
