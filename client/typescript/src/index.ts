// Lead, publish, follow and work on a WALLE cluster.

import { Candidate } from "./candidate.js";
import { consume } from "./consume.js";
import { Cursor } from "./cursor.js";
import { Stopped, WalleError } from "./errors.js";
import { Followers } from "./follow.js";
import { insideLeader, reign } from "./lead.js";
import { Nodes } from "./nodes.js";
import { observe } from "./observe.js";
import { closedError, Pool } from "./pool.js";
import { Publication } from "./publish.js";
import { queue } from "./queue.js";
import { PATIENCE, Session, SHORTAGES } from "./session.js";
import { interruptible, linkedTo } from "./signals.js";
import { repeatable, run } from "./statement.js";
import { snapshot } from "./snapshot.js";
import { type Stream, toRows } from "./stream.js";
import type {
  CallOptions, Claim, ClaimedEntry, ClientOptions, ConsumeOptions, Entry, FollowOptions, Job, Leader, LeadOptions,
  PublishOptions, Queue, Receipt, Result, Row, Stoppable, WorkOptions,
} from "./types.js";
import { Worker } from "./work.js";

export { Decimal } from "./decimal.js";
export * from "./errors.js";
export { formatPosition, parsePosition } from "./position.js";
export { stopOnSignals } from "./signals.js";
export type * from "./types.js";

const POOL_SIZE = 16;

/** Talks to one cluster. It connects when it needs to. */
export class Client {
  readonly #nodes: Nodes;
  readonly #pool: Pool;
  readonly #followers: Followers;
  readonly #streams = new Map<string, Stream>();
  readonly #closed = new AbortController();

  /**
   * The URL should list all nodes: postgres://app@db1:7432,db2:7432,db3:7432/walle. PGHOST and the other variables
   * of node-postgres supply what it leaves out. Without both, the cluster is that of walle demo.
   */
  constructor(url = "", options: ClientOptions = {}) {
    this.#nodes = new Nodes(url, options);
    this.#pool = new Pool(this.#nodes, POOL_SIZE);
    this.#followers = new Followers(this.#nodes);
  }

  /**
   * Calls the leader whenever this program is elected. It must return once its claim is not active.
   * After a lost claim, lead waits for the next. Otherwise it releases the stream, and ends as the leader has.
   */
  async lead(stream: string, leader: (claim: Claim) => unknown, options: LeadOptions = {}): Promise<void> {
    await this.#untilStopped(options, async (stop) => {
      for (let lost = true; lost; ) {
        const candidate = new Candidate(new Session(this.#nodes), "STREAM", stream, options);
        lost = await reign(candidate, leader, stop).finally(() => candidate.session.close());
      }
    });
  }

  /**
   * Yields the present leader of a stream, or null, and then each change. Quick changes may be merged. The result is a
   * hint, good for routing requests: only its claim tells a program that it leads.
   */
  observe(stream: string, { signal }: Stoppable = {}): AsyncGenerator<Leader | null, void> {
    return interruptible((left) => observe(this.#nodes, stream, this.#closed.signal, signal, left));
  }

  /**
   * Appends a row, or an array of rows atomically, to a shared stream, and never twice. If a node fails before it
   * answers, rows that give a unique key of one column, or a version, are repeated until the outcome is known; others
   * throw UnknownOutcome.
   */
  async publish(stream: string, rows: object | object[], options: PublishOptions = {}): Promise<Receipt> {
    const { idempotent = false, timeoutMs = 30_000 } = options;
    const copies = toRows(rows);
    return this.#pool.borrow({ timeoutMs, patience: PATIENCE }, (session) =>
      new Publication(session, this.#streams, stream, idempotent).run(copies),
    );
  }

  /** Yields a stream's entries, once each and in order, or throws Trimmed or Diverged. Followers share connections. */
  follow<R = Row>(stream: string, options: FollowOptions = {}): AsyncGenerator<Entry<R>, void> {
    const { after, key, wait = true, signal } = options;
    // A customer's id that is missing by mistake must not show the entries of all customers.
    if ("key" in options && (key === undefined || key === null)) throw new TypeError(`the key is ${key}`);
    const cursor = new Cursor(stream, after, key);
    if (!wait) return this.#follow(cursor, false, signal);
    return interruptible((left) => this.#follow<R>(cursor, true, signal, left));
  }

  async *#follow<R>(
    cursor: Cursor, wait: boolean, signal?: AbortSignal, left?: AbortSignal,
  ): AsyncGenerator<Entry<R>, void> {
    const stop = linkedTo(this.#closed.signal, signal, left);
    try {
      const complete = yield* this.#followers.run<R>(cursor, wait, stop.signal);
      if (complete || wait) return;
      // A part of the stream must not pass for the whole.
      if (this.#closed.signal.aborted) throw closedError();
      if (insideLeader()) throw new Stopped(`the replay of "${cursor.name}" was stopped before its end`);
    } finally {
      stop.abort();
    }
  }

  /**
   * Calls the handler for each entry of a consumer with one reader, in order, after the stored position. Other programs
   * wait to take over. An entry may come twice. Returning acknowledges it, and throwing ends consume.
   */
  async consume<R = Row>(
    consumer: string, handler: (entry: ClaimedEntry<R>) => unknown, options: ConsumeOptions = {},
  ): Promise<void> {
    const candidate = new Candidate(new Session(this.#nodes, undefined, SHORTAGES), "CONSUMER", consumer, options);
    await this.#untilStopped(options, (stop) => consume(candidate, handler, stop, options.untilEmpty ?? false))
      .finally(() => candidate.session.close());
  }

  /**
   * Calls the handler for the jobs of a consumer with readers = 'any'. A job may come twice. Returning acknowledges it.
   * Throwing fails the attempt, except for Postpone and Park. After the signal, work waits for its handlers.
   */
  async work<R = Row>(consumer: string, handler: (job: Job<R>) => unknown, options: WorkOptions = {}): Promise<void> {
    await this.#untilStopped(options, (stop) => new Worker(this.#nodes, consumer, handler, options, stop).run());
  }

  /** Returns the controls of a consumer with readers = 'any'. It does not connect. */
  queue(consumer: string): Queue {
    return queue(consumer, (sql, params, options) => this.#repeat(sql, params, options));
  }

  /**
   * Runs a SELECT, a CREATE OR ALTER or a CREATE … IF NOT EXISTS on whichever node answers. After the signal, it throws
   * the signal's reason.
   */
  async query<R = Row>(sql: string, params: unknown[] = [], options: CallOptions = {}): Promise<R[]> {
    const [harmless, ...more] = repeatable(sql);
    if (harmless && !more.length) return this.#repeat(sql, params, options);
    const allowed = "one SELECT or CREATE … IF NOT EXISTS, or a CREATE OR ALTER";
    throw new TypeError(`query may repeat its statement, so it takes ${allowed}: use execute for others`);
  }

  /**
   * Runs any statements, on a session that ends with the call. If the node fails before it answers, they are repeated
   * if query would take each of them. Otherwise execute throws UnknownOutcome.
   */
  async execute<R = Row>(sql: string, params: unknown[] = [], options: CallOptions = {}): Promise<Result<R>> {
    const copies = snapshot(params);
    return this.#borrow(options, async (session) => {
      const { overrides } = session;
      session.close(); // a publish may have tied the session to its stream
      session.overrides = "RESET lock_timeout"; // only the timeout of the call limits a wait
      try {
        const result = await run<R>(session, sql, copies, repeatable(sql).every(Boolean));
        if (session.inTransaction) throw new WalleError("the transaction has no COMMIT, so it is rolled back");
        return result;
      } finally {
        session.close();
        session.overrides = overrides;
      }
    });
  }

  /** Closes the idle connections, and stops all calls of lead, observe, follow, consume and work. */
  close(): void {
    this.#closed.abort();
    this.#followers.close();
    this.#pool.close();
  }

  async #repeat<R>(sql: string, params: unknown[], options: CallOptions = {}): Promise<R[]> {
    const copies = snapshot(params);
    return (await this.#borrow(options, (session) => run<R>(session, sql, copies, true))).rows;
  }

  #borrow<T>({ timeoutMs = 30_000, signal }: CallOptions, use: (session: Session) => Promise<T>): Promise<T> {
    return this.#pool.borrow({ timeoutMs, patience: timeoutMs, signal }, (session) => {
      session.signal = signal;
      return use(session);
    });
  }

  async #untilStopped({ signal }: Stoppable, call: (stop: AbortSignal) => Promise<void>): Promise<void> {
    const stop = linkedTo(this.#closed.signal, signal);
    await call(stop.signal).finally(() => stop.abort());
  }
}
