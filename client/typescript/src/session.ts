// Connections that fail instead of hanging, and move from node to node.

import { connect, Socket } from "node:net";
import pg from "pg";
import { clamp, now } from "./lease.js";
import { type Nodes, Temporary } from "./nodes.js";
import type { Row } from "./types.js";
import { getTypeParser } from "./values.js";

const PROBE_AFTER = 750; // of silence; the probe then has as long
export const PATIENCE = 10_000; // with a node that answers probes, but not the statement

// A healthy node ends each of these waits well within PATIENCE.
const SETTINGS = `SET strict = on; SET read_consistency = 'linearizable'; SET statement_timeout = 0;
  SET idle_session_timeout = 0; SET lock_timeout = '500ms'; SET fetch_timeout = '500ms'; SET append_timeout = '5s';
  SET DateStyle = 'ISO'; SET IntervalStyle = 'postgres'; SET client_encoding = 'UTF8'`;
const POOLED = "the URL leads to a pool, which can lose this session's settings and claims: list the nodes instead";

export const refusal = (error: unknown): pg.DatabaseError | undefined =>
  error instanceof pg.DatabaseError ? error : undefined;
export const hasCode = (error: unknown, ...prefixes: string[]): boolean =>
  prefixes.some((prefix) => refusal(error)?.code?.startsWith(prefix));
export const isTrimmed = (error: unknown): boolean => refusal(error)?.constraint === "first_entry_id";

/** Reports whether an INSERT may be applied in spite of this error. */
export const leavesDoubt = (error: unknown): boolean =>
  error instanceof Temporary ? !hasCode(error.cause, "57P03", "57014", "40001", "0A000") : hasCode(error, "XX000");

/** Reports whether a promise settles in time. If this process was paused, answers that have arrived still count. */
export function settles(promise: Promise<unknown>, ms: number): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => setImmediate(resolve, false), clamp(ms, 1, 2 ** 31 - 1));
    const done = (): void => {
      clearTimeout(timer);
      resolve(true);
    };
    promise.then(done, done);
  });
}

/**
 * Asks the node for GSS encryption on a new connection, which it declines before any login. Only silence counts: a
 * node that shuts down refuses new connections while it still serves the old ones.
 */
async function isFrozen({ remoteAddress, remotePort }: Socket, ms: number): Promise<boolean> {
  if (!remotePort) return false;
  const probe = connect(remotePort, remoteAddress);
  probe.write(Buffer.from("0000000804d21630", "hex"));
  const reply = new Promise((resolve) => probe.on("data", resolve).on("error", resolve).on("close", resolve));
  return !(await settles(reply, ms).finally(() => probe.destroy()));
}

/** A connection that can be opened again after a failure. It runs one statement at a time. */
export class Session {
  node = 0;
  patience = PATIENCE;
  deadline = Infinity; // for all statements
  signal?: AbortSignal; // ends them as the deadline does
  streamId = 0n; // the value of shared_stream_id
  #link?: { client: pg.Client; socket: Socket };
  #ready = false;
  #refusals = 0;

  /** The transient SQLSTATEs count as failures of the node. */
  constructor(readonly nodes: Nodes, readonly name?: string, readonly transient: string[] = []) {}

  get isOpen(): boolean {
    return this.#ready;
  }

  /** Connects to the preferred node, unless the session is open. */
  async open(): Promise<void> {
    if (this.#ready) return;
    [this.node, this.streamId] = [this.nodes.preferred, 0n];
    const socket = new Socket();
    const client = new pg.Client({
      connectionString: this.nodes.urls[this.node],
      ssl: this.nodes.options.ssl,
      application_name: this.name,
      types: { getTypeParser },
      stream: () => socket,
    });
    client.on("error", () => this.#link?.client === client && this.close());
    client.on("notice", (n) => n.severity === "WARNING" && this.nodes.warn(`${n.message} ${n.hint ?? ""}`));
    this.#link = { client, socket };
    try {
      await this.#watch(client.connect().then(() => client.query(SETTINGS)), socket);
      const { rows } = await this.#watch(client.query<Row>("SELECT pg_backend_pid() AS pid"), socket);
      if ("processID" in client && client.processID !== rows[0]?.pid) this.nodes.warn(POOLED);
    } catch (error) {
      const failure = this.fail(error);
      if (error instanceof Error && hasCode(error, "42704")) error.message += ": the server is not WALLE 0.5 or later";
      const refused = hasCode(error, "28", "3D", "22", "42") || /certificate|password|support SSL/.test(String(error));
      throw refused && ++this.#refusals >= this.nodes.urls.length ? error : failure; // one may be misconfigured
    }
    [this.#ready, this.#refusals] = [this.#link !== undefined, 0];
  }

  close(): void {
    const link = this.#link;
    [this.#link, this.#ready] = [undefined, false];
    link?.client.end().catch(() => {});
    link?.socket.destroy(); // end would wait for a frozen node
  }

  fail(cause: unknown): Temporary {
    this.close();
    this.nodes.avoid(this.node);
    return new Temporary(`node ${this.node + 1} of the URL: ${String(cause)}`, { cause });
  }

  async query<R = Row>(sql: string, params: unknown[] = []): Promise<R[]> {
    return (await this.execute(sql, params)).rows as R[];
  }

  async execute(sql: string, params: unknown[] = []): Promise<pg.QueryResult> {
    if (!this.#link) throw this.fail("the connection is closed");
    try {
      return await this.#watch(this.#link.client.query(sql, params), this.#link.socket);
    } catch (error) {
      if (error instanceof TypeError) { // the driver cannot encode a parameter
        this.close();
        throw error;
      }
      const told = refusal(error);
      const nodeFailed = !told || told.severity === "FATAL" || hasCode(told, "08", "57", "58030", "40001");
      const columnsChanged = told?.routine === "RevalidateCachedQuery";
      throw nodeFailed || columnsChanged || hasCode(told, ...this.transient) ? this.fail(error) : error;
    }
  }

  async #watch<T>(answer: Promise<T>, socket: Socket): Promise<T> {
    const began = now();
    const deadline = Math.min(this.deadline, began + this.patience);
    const step = (): number => Math.min(PROBE_AFTER, deadline - now());
    while (!(await settles(answer, step()))) {
      const unreachable = socket.connecting && now() - began > 2000;
      const hopeless = unreachable || this.signal?.aborted || step() <= 0 || (await isFrozen(socket, step()));
      if (hopeless && !(await settles(answer, 1))) throw new Error("it does not respond");
    }
    return answer;
  }
}
