import type { Nodes } from "./nodes.js";
import { Session } from "./session.js";
import { settles } from "./signals.js";
import { quote } from "./stream.js";

/** How long a listener trusts silence. Then its owner runs a statement, which fails on a frozen or cut-off node. */
const AUDIT_AFTER = 2000;

/** A session that sleeps until a notification arrives. It keeps only the latest one. */
export class Listener {
  readonly session: Session;
  #listening = false;
  #payload?: string;
  #wake?: () => void;

  constructor(nodes: Nodes, readonly channel: string) {
    this.session = new Session(nodes);
    this.session.on("notification", (payload) => {
      this.#payload = payload;
      this.#wake?.();
    });
    this.session.on("close", () => {
      [this.#listening, this.#payload] = [false, undefined];
      this.#wake?.();
    });
  }

  async open(): Promise<void> {
    await this.session.open();
    if (!this.#listening) await this.session.query(`LISTEN ${quote(this.channel)}`);
    this.#listening = this.session.isOpen;
  }

  /** Returns the latest payload since the last call, if any. */
  take(): string | undefined {
    const payload = this.#payload;
    this.#payload = undefined;
    return payload;
  }

  /** Returns when there is a payload to take, the connection is lost, an audit is due, or the signal aborts. */
  async sleep(signal: AbortSignal): Promise<void> {
    if (!this.#listening || this.#payload !== undefined) return;
    await settles(new Promise<void>((resolve) => (this.#wake = resolve)), AUDIT_AFTER, signal);
  }
}
