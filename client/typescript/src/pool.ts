import { Unavailable, WalleError } from "./errors.js";
import { now } from "./lease.js";
import type { Nodes } from "./nodes.js";
import { Session } from "./session.js";
import { settles } from "./signals.js";

/** The timeout is for the whole loan, and the patience for each statement. The signal ends the wait for a session. */
type Loan = { timeoutMs: number; patience: number; signal?: AbortSignal };

/** Its cause tells lead and work that the shutdown is to blame. */
export const closedError = (): WalleError =>
  new WalleError("the client is closed", { cause: AbortSignal.abort().reason });

/** Sessions that calls borrow in turn. */
export class Pool {
  readonly #idle: Session[];
  readonly #waiting = new Set<(session: Session) => void>();
  #closed = false;

  constructor(nodes: Nodes, size: number) {
    this.#idle = Array.from({ length: size }, () => new Session(nodes));
  }

  async borrow<T>({ timeoutMs, patience, signal }: Loan, use: (session: Session) => Promise<T>): Promise<T> {
    if (this.#closed) throw closedError();
    if (!(timeoutMs >= 0)) throw new RangeError("timeoutMs must be a number, and not negative");
    const deadline = now() + timeoutMs;
    const session = this.#idle.pop() ?? (await this.#await(timeoutMs, signal));
    [session.deadline, session.patience, session.signal] = [deadline, patience, undefined];
    if (session.node !== session.nodes.preferred) session.close(); // another session has seen its node fail
    try {
      return await use(session);
    } finally {
      if (this.#closed) session.close();
      const [next] = this.#waiting;
      if (next && this.#waiting.delete(next)) next(session);
      else this.#idle.push(session);
    }
  }

  async #await(timeoutMs: number, signal?: AbortSignal): Promise<Session> {
    const { promise: turn, resolve: take } = Promise.withResolvers<Session>();
    this.#waiting.add(take);
    await settles(turn, timeoutMs, signal);
    if (!this.#waiting.delete(take)) return turn;
    signal?.throwIfAborted();
    throw new Unavailable("all connections of the client are busy");
  }

  close(): void {
    this.#closed = true;
    this.closeIdle();
  }

  closeIdle(): void {
    for (const session of this.#idle) session.close();
  }
}
