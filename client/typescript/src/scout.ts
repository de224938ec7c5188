// Whether a claim should leave a silent session.
//
// A renewal needs no disk and one round trip, while a move needs a login and several syncs. And a move cannot be taken
// back, since its CLAIM fences the old session. So that session stays open, and may still answer, while a scout logs in
// on another node and asks how slow that is.

import { setTimeout as delay } from "node:timers/promises";
import { clamp, now } from "./lease.js";
import { hasCode, type Session } from "./session.js";
import { settles } from "./signals.js";

const MOVE_STEPS = 4; // a CLAIM syncs twice, and each sync may have to wait for one that is under way
const MOVE_TRIPS = 5; // the statements of Candidate.claim
const TICK = 50;

export class Scout {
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
    const anyway = since + this.leaseMs / 2; // then the old node is unlikely to answer at all
    for (let first = true; !isOver(); first = false) {
      if (first || now() < anyway) spare.nodes.avoid(this.session.node);
      try {
        await spare.open();
      } catch (error) {
        if (hasCode((error as Error).cause, "53300")) return; // the silent session may hold the last connection slot
        await delay(TICK);
        continue;
      }
      if (isOver()) return spare.close();
      if (now() >= anyway || (await moveTime(spare, anyway)) < Math.min(this.leftMs(), this.leaseMs / 2)) return;
      spare.fail("it is too slow");
      await delay(clamp(anyway - now(), 1, Math.min(this.leaseMs / 20, 1000)));
    }
  }
}

/** Estimates how long a claim would take to move to a session. Nodes before release 0.8 tell no step. */
async function moveTime(session: Session, deadline: number): Promise<number> {
  session.deadline = deadline;
  try {
    const [row] = await session.query("SELECT current_setting('walle.step_ms', true) AS step");
    return MOVE_STEPS * Number(row!.step) + MOVE_TRIPS * session.tripMs;
  } catch {
    return Infinity;
  } finally {
    session.deadline = Infinity;
  }
}
