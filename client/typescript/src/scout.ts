// Whether a claim should leave a silent session.
//
// A renewal needs no disk and one round trip, while a move needs a login and several syncs. And a move cannot be taken
// back, since its CLAIM fences the old session. So that session stays open, and may still answer, while a scout logs in
// on another node and asks how slow that is. A move that ends too late loses the claim for certain, so none begins.

import { setTimeout as delay } from "node:timers/promises";
import { now } from "./lease.js";
import { hasCode, type Session } from "./session.js";
import { settles } from "./signals.js";

const MIN_LEASE_STEPS = 20; // with fewer, one slower sync or a pause of the next node could depose a moving leader
const MOVE_STEPS = 6; // a CLAIM writes twice, and on a busy node each write waits for two syncs before its own
const MOVE_TRIPS = 6; // the question for the step, and the statements of Candidate.claim
const TICK = 50;

export class Scout {
  #warnAt = 0;

  constructor(readonly session: Session, readonly leaseMs: number, readonly leftMs: () => number) {}

  /** Returns when the answer has come, or it is time to leave. Then the session may have a successor. */
  async linger(giveUp: () => boolean, answer: Promise<unknown>, since: number): Promise<void> {
    const spare = this.session.sibling();
    let over = false;
    const first = Promise.race([this.#find(spare, since, () => over), answer]);
    while (!giveUp() && !(await settles(first, TICK)));
    over = true;
    if (giveUp() || (await settles(answer, 1))) spare.abandon();
    else this.session.successor = spare;
  }

  async #find(spare: Session, since: number, isOver: () => boolean): Promise<void> {
    for (let first = true; !isOver(); first = false) {
      // After half a lease, a new session on the silent node is worth a try too.
      if (first || now() < since + this.leaseMs / 2) spare.nodes.avoid(this.session.node);
      try {
        await spare.open();
      } catch (error) {
        if (hasCode((error as Error).cause, "53300")) return; // the silent session may hold the last connection slot
        await delay(TICK);
        continue;
      }
      if (isOver()) return spare.close();
      if (await this.#hasTimeFor(spare)) return;
      spare.fail("it is too slow");
      await delay(Math.min(this.leaseMs / 20, 1000));
    }
  }

  /**
   * Reports whether a move would end in time. If the node has to test an idle disk first, that wait counts as the
   * move's first step, since the CLAIM then finds no sync under way.
   */
  async #hasTimeFor(spare: Session): Promise<boolean> {
    const asked = now();
    spare.deadline = asked + this.leaseMs / 4; // the next node may be quicker
    try {
      const [row] = await spare.query("SELECT current_setting('walle.step_ms', true) AS step");
      const step = Number(row!.step);
      const cost = MOVE_STEPS * step + MOVE_TRIPS * spare.tripMs;
      if (MIN_LEASE_STEPS * step <= this.leaseMs && cost - Math.min(now() - asked, step) < this.leftMs()) return true;
      if (now() >= this.#warnAt) {
        this.#warnAt = now() + 30_000;
        const node = `silent node ${this.session.node + 1} of the URL`;
        spare.nodes.warn(`a claim waits for ${node}, because a move needs a longer lease: a step takes ${step} ms`);
      }
      return false;
    } catch {
      return false;
    } finally {
      spare.deadline = Infinity;
    }
  }
}
