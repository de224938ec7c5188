// Lead, publish, follow and work on a WALLE cluster.

import { WalleError } from "./errors.js";
import { Follower } from "./follow.js";
import { Candidate, reign } from "./lead.js";
import { now } from "./lease.js";
import { Nodes } from "./nodes.js";
import { Pool } from "./pool.js";
import { Publication } from "./publish.js";
import { PATIENCE, Session } from "./session.js";
import { type Stream, toRows } from "./stream.js";
import type {
  Claim, ClientOptions, Entry, FollowOptions, Job, LeadOptions, PublishOptions, Receipt, Row, Stoppable, Timed,
  WorkOptions,
} from "./types.js";
import { Worker } from "./work.js";

export { Decimal } from "./decimal.js";
export * from "./errors.js";
export type * from "./types.js";

const REPEATABLE =
  /^\s*(SELECT|WITH(?![^;]*\bINSERT\b)|CREATE\s+(STREAM|CONSUMER)\s+IF\s+NOT\s+EXISTS)\b[^;]*(;\s*)?$/i;
const QUOTES_AND_COMMENTS = /\b[Ee]'(?:\\.|''|[^'\\])*'|'[^']*'|"[^"]*"|--[^\n]*|\/\*.*?\*\//gs;

/** Talks to one cluster. It connects when it needs to. */
export class Client {
  readonly #nodes: Nodes;
  readonly #pool: Pool;
  readonly #streams = new Map<string, Stream>();
  readonly #closed = new AbortController();

  /**
   * The URL should list all nodes: postgres://app@db1:7432,db2:7432,db3:7432/walle. PGHOST and the other variables
   * of node-postgres supply what it leaves out. Without both, the cluster is that of walle demo.
   */
  constructor(url = "", options: ClientOptions = {}) {
    this.#nodes = new Nodes(url, options);
    this.#pool = new Pool(this.#nodes);
  }

  /**
   * Calls the leader whenever this program is elected. It must return once its claim is not active.
   * After a lost claim, lead waits for the next. Otherwise it releases the stream, and ends as the leader has.
   */
  async lead(stream: string, leader: (claim: Claim) => unknown, options: LeadOptions = {}): Promise<void> {
    const stop = AbortSignal.any([this.#closed.signal, ...(options.signal ? [options.signal] : [])]);
    for (let lost = true; lost; ) {
      const candidate = new Candidate(new Session(this.#nodes), stream, options.name, options.leaseMs);
      lost = await reign(candidate, leader, stop).finally(() => candidate.session.close());
    }
  }

  /**
   * Appends a row, or an array of rows atomically, to a shared stream, and never twice. If a node fails before it
   * answers, rows with a unique key or a version are repeated until the outcome is known; others throw UnknownOutcome.
   */
  async publish(stream: string, rows: object | object[], options: PublishOptions = {}): Promise<Receipt> {
    const { idempotent = false, timeoutMs = 30_000 } = options;
    const copies = toRows(rows);
    return this.#pool.borrow(timeoutMs, PATIENCE, (session) =>
      new Publication(session, this.#streams, stream, idempotent).run(copies),
    );
  }

  /** Yields a stream's entries, once each and in order, or throws Trimmed or Diverged. */
  follow<R = Row>(stream: string, { after, wait = true, signal }: FollowOptions = {}): AsyncGenerator<Entry<R>, void> {
    const stopped = this.#stopped(signal);
    return new Follower<R>(new Session(this.#nodes), stream, after).run(wait, () => {
      // A part of the stream must not pass for the whole.
      if (!wait && this.#closed.signal.aborted) throw new WalleError("the client is closed");
      return stopped();
    });
  }

  /**
   * Calls the handler for the jobs of a consumer with readers = 'any'. A job may come twice. Returning acknowledges it.
   * Throwing fails the attempt, except for Postpone and Park. After the signal, work waits for its handlers.
   */
  async work<R = Row>(consumer: string, handler: (job: Job<R>) => unknown, options: WorkOptions = {}): Promise<void> {
    const { handlers = 1, graceMs = 10_000, name, signal } = options;
    if (!(Number.isInteger(handlers) && handlers >= 1 && handlers <= 10_000 && graceMs >= 0)) {
      throw new RangeError("handlers must be from 1 to 10000, and graceMs cannot be negative");
    }
    await new Worker(this.#nodes, consumer, handler, name).run(handlers, graceMs, this.#stopped(signal));
  }

  /** Runs a SELECT or a CREATE … IF NOT EXISTS on whichever node answers. After the signal, it throws its reason. */
  async query<R = Row>(sql: string, params: unknown[] = [], options: Timed & Stoppable = {}): Promise<R[]> {
    const { timeoutMs = 30_000, signal } = options;
    if (!REPEATABLE.test(sql.replace(QUOTES_AND_COMMENTS, " "))) {
      throw new TypeError("query may repeat its statement, so it takes one SELECT or CREATE … IF NOT EXISTS");
    }
    return this.#pool.borrow(timeoutMs, timeoutMs, (session) => {
      const attempt = (): Promise<R[]> => session.open().then(() => session.query<R>(sql, params));
      session.signal = signal;
      return this.#nodes.retry(attempt, () => (signal?.throwIfAborted(), now() >= session.deadline));
    });
  }

  /** Closes the idle connections, and stops all calls of lead, follow and work. */
  close(): void {
    this.#closed.abort();
    this.#pool.close();
  }

  #stopped(signal?: AbortSignal): () => boolean {
    return () => this.#closed.signal.aborted || signal?.aborted === true;
  }
}

/** Returns a signal that SIGINT or SIGTERM aborts. The same one again ends the process. */
export function stopOnSignals(): AbortSignal {
  const controller = new AbortController();
  for (const name of ["SIGINT", "SIGTERM"]) process.once(name, () => controller.abort());
  return controller.signal;
}
