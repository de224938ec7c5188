import { Unavailable, WalleError } from "./errors.js";
import { now } from "./lease.js";
import type { Nodes } from "./nodes.js";
import { Session, settles } from "./session.js";

const SIZE = 16;

/** The sessions of publish and query. */
export class Pool {
  readonly #idle: Session[];
  readonly #waiting = new Set<(session: Session) => void>();
  #closed = false;

  constructor(nodes: Nodes) {
    this.#idle = Array.from({ length: SIZE }, () => new Session(nodes));
  }

  async borrow<T>(timeoutMs: number, patience: number, use: (session: Session) => Promise<T>): Promise<T> {
    if (this.#closed) throw new WalleError("the client is closed");
    if (!(timeoutMs >= 0)) throw new RangeError("timeoutMs must be a number, and not negative");
    const deadline = now() + timeoutMs;
    const session = this.#idle.pop() ?? (await this.#await(timeoutMs));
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

  async #await(timeoutMs: number): Promise<Session> {
    let take!: (session: Session) => void;
    const turn = new Promise<Session>((resolve) => (take = resolve));
    this.#waiting.add(take);
    await settles(turn, timeoutMs);
    if (this.#waiting.delete(take)) throw new Unavailable("all connections of the client are busy");
    return turn;
  }

  close(): void {
    this.#closed = true;
    for (const session of this.#idle) session.close();
  }
}
