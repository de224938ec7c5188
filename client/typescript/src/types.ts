// The public types. None of them names a type of pg, so users need no @types/pg.

import type { ConnectionOptions } from "node:tls";

/** Values by the names of their columns. A column of type bigint has a bigint. */
export type Row = Record<string, unknown>;

export interface ClientOptions {
  /** As in node-postgres. Parameters of the URL, such as sslmode, take precedence. */
  ssl?: boolean | ConnectionOptions;
  /** Is told of failed jobs, lost claims, and a cluster that stays unreachable. The default is console.warn. */
  warn?: (message: string, cause?: unknown) => void;
  /** Is told when this program becomes a leader, and when it resigns. The default writes to standard error. */
  info?: (message: string) => void;
}

export interface Timed {
  /** How long to keep trying. The default is 30,000. */
  timeoutMs?: number;
}

export interface Stoppable {
  /** Ends the call in an orderly way. Calls that return a result then throw. */
  signal?: AbortSignal;
}

export interface CallOptions extends Timed, Stoppable {}

export interface LeadOptions extends Stoppable {
  /** What others see of this program while it leads, such as its address. The default is program@host:pid. */
  name?: string;
  /** How long the others wait if this program crashes. The default is the stream's lease. */
  leaseMs?: number;
  /** The service to which the stream belongs, if it has that option. */
  service?: string;
}

export interface ConsumeOptions extends Omit<LeadOptions, "service"> {
  /** Returns at the end of the stream, instead of waiting for new entries. */
  untilEmpty?: boolean;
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
  /** Yields only the entries with this key, converted as by publish. For all, leave it out: undefined is an error. */
  key?: unknown;
}

export interface WorkOptions extends Stoppable {
  /** How many jobs run at once, at most 10,000. The default is 1. */
  handlers?: number;
  /** How long jobs stay active after the signal. The default is 10,000. */
  graceMs?: number;
  /** The worker that walle.deliveries shows. The default is the application_name, or else program@host:pid. */
  name?: string;
  /** After this time a job fails its attempt, and work abandons the handler. The default is no limit. */
  timeLimitMs?: number;
  /** Returns once all jobs are done, parked, behind a parked one, postponed, scheduled for later, or paused. */
  untilEmpty?: boolean;
  /** For tests: the first failed attempt ends work, which throws the handler's error. Postpone and Park do not. */
  failFast?: boolean;
}

/** What execute returns: the rows of the last statement, and the warnings of all. */
export interface Result<R = Row> {
  rows: R[];
  warnings: Warning[];
}

export interface Warning {
  /** The SQLSTATE. */
  code: string;
  message: string;
  detail?: string;
  hint?: string;
}

/** The writer of a stream. */
export interface Leader {
  /** Rises with each new leader, and when a claim moves to another node. */
  term: bigint;
  name: string;
  /** The node to which it is connected. */
  node: string;
}

export type EntryIds = bigint | number | readonly (bigint | number)[];

/**
 * Controls a consumer with readers = 'any', for all its workers. That needs ownership of the consumer.
 *
 * Methods that take ids return those of the jobs that they have changed. If a node fails before it has answered, the
 * call is repeated, and its result lacks the jobs that the first try has changed.
 */
export interface Queue {
  /** Stops the deliveries. Workers finish the jobs that they have, and then wait. */
  pause(options?: CallOptions): Promise<void>;
  resume(options?: CallOptions): Promise<void>;
  /** Limits how many jobs all workers together have at a time. Zero removes the limit. */
  setMaxInFlight(limit: number, options?: CallOptions): Promise<void>;
  /** Gives up waiting, delayed, scheduled and parked jobs. With `running`, also those that are with a worker. */
  cancel(ids: EntryIds, options?: CallOptions & { running?: boolean }): Promise<bigint[]>;
  /** Ends the delay of jobs that have failed or were postponed. */
  runNow(ids: EntryIds, options?: CallOptions): Promise<bigint[]>;
  /** Delivers parked jobs again, with all their attempts. */
  retry(ids: EntryIds, options?: CallOptions): Promise<bigint[]>;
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
  /** Is true once a renewal has found that Queue.cancel has taken the job. It is then no longer active. */
  readonly cancelled?: boolean;
  readonly row: R;
}

/** An entry of consume, with the reader's lease. Once that is not active, stop: the entry comes again. */
export interface ClaimedEntry<R = Row> extends Entry<R>, Lease {}
