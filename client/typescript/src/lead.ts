import { AsyncLocalStorage } from "node:async_hooks";
import { setTimeout as delay } from "node:timers/promises";
import type { Candidate, Grant } from "./candidate.js";
import { NotLeader, Stopped, Unavailable, UnknownOutcome } from "./errors.js";
import { clamp, now, RenewedLease } from "./lease.js";
import { Temporary } from "./nodes.js";
import { Scout } from "./scout.js";
import { hasCode, leavesDoubt, PATIENCE, refusal, type Session } from "./session.js";
import { causedBy, onAbort } from "./signals.js";
import { describe, insert, knows, quote, type Stream, toRows, withGetters } from "./stream.js";
import type { Claim, Row, Timed } from "./types.js";

const LOST = ["WA001", "55000", "42P01", "42501"]; // fenced, not claimed, dropped, revoked

// Neither a slow append nor the slow CLAIM of a move is a reason to begin again elsewhere: the scout decides that.
const LEADING = "SET append_timeout = '10s'";
const MOVING = `${LEADING}; SET lock_timeout = 0`;

const leaderCall = new AsyncLocalStorage<{ running: boolean }>();

/** Reports whether the caller is a part of a leader's function that has not returned yet. */
export const insideLeader = (): boolean => leaderCall.getStore()?.running === true;

class MovingClaim extends RenewedLease implements Claim {
  readonly term: bigint;
  tail: bigint;
  reason = "its lease has expired";
  readonly #candidate: Candidate;
  readonly #session: Session;
  readonly #scout: Scout;
  #stream: Stream;
  #seated = true; // the claim has not begun a move since its last grant
  #queue: Promise<unknown> = Promise.resolve(); // for the session
  #inDoubt = 0n; // rows after the tail that may be in the stream

  constructor(candidate: Candidate, grant: Grant) {
    super(...grant.renewal);
    [this.term, this.tail, this.#stream] = [grant.term, grant.tail, grant.stream];
    [this.#candidate, this.#session] = [candidate, candidate.session];
    this.#scout = new Scout(this.#session, grant.leaseMs, () => this.remainingMs);
    this.#session.overrides = `${MOVING}; ${candidate.settings}`;
  }

  append(given: object | object[], { timeoutMs = 30_000 }: Timed = {}): Promise<bigint> {
    const rows = toRows(given);
    return this.#inTurn(async () => {
      try {
        await this.#run(() => this.#insert(rows), now() + timeoutMs);
        return this.tail;
      } catch (cause) {
        if (!this.#inDoubt) throw cause;
        this.#inDoubt = 0n;
        this.#lose("an append has an unknown outcome");
        throw new UnknownOutcome(`the rows may be in "${this.#stream.name}": ${String(cause)}`, { cause });
      }
    });
  }

  /** With the pause of keep, a claim renews ten times in a lease, like the guide's plain loop. */
  override get renewalDue(): boolean {
    return this.remainingMs > 0 && this.remainingMs < this.period * 0.9;
  }

  async keep(): Promise<void> {
    while (this.remainingMs) {
      await this.#inTurn(() => this.#run()).catch(() => {}); // without renewals, the lease expires
      await delay(Math.min(this.period / 30, 200));
    }
  }

  async resign(): Promise<void> {
    this.#lose("it was resigned");
    const sql = `RELEASE STREAM ${quote(this.#stream.name)}`;
    await this.#inTurn(() => this.#session.query(sql)).catch(() => {}); // then the next leader waits for the lease
  }

  #inTurn<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#queue.then(task);
    this.#queue = result.catch(() => {});
    return result.then(); // a promise of its own, so that Node reports a failure that nobody awaits
  }

  async #insert(rows: Row[]): Promise<void> {
    if (!knows(this.#stream, rows)) this.#adopt(await describe(this.#session, this.#stream.name));
    rows = withGetters(this.#stream, rows);
    const [sql, params] = insert(this.#stream, rows.map((row, i) => ({ ...row, entry_id: this.tail + BigInt(i + 1) })));
    try {
      // The node compares a repeated row with its entry, and strict refuses it if that is trimmed.
      await this.#session.query(this.#inDoubt ? `${sql} ON CONFLICT DO NOTHING` : sql, params);
    } catch (error) {
      if (leavesDoubt(error)) this.#inDoubt = BigInt(rows.length);
      throw error;
    }
    [this.tail, this.#inDoubt] = [this.tail + BigInt(rows.length), 0n];
  }

  /** Runs an action on a session that has the claim, after a renewal if one is due. */
  async #run(action?: () => Promise<void>, deadline = Infinity): Promise<void> {
    const giveUp = (): boolean => !this.remainingMs || now() >= deadline;
    const attempt = async (): Promise<void> => {
      // A renewal is late after a third of the period. That leaves over half for a move.
      const late = clamp(this.period / 3, 150, PATIENCE);
      if (!this.#session.isOpen) {
        if (this.#seated) this.#noteLeaving(this.#session.fail(this.#session.closedBy ?? "the connection is closed"));
        this.#session.patience = 2 * late; // a claim takes several steps, which a further move would begin again
        await this.#move();
      }
      this.#session.patience = late;
      if (this.renewalDue) this.extend(...(await this.#candidate.renew()));
      if (!this.remainingMs) throw this.#lose(this.reason);
      await action?.();
    };
    const explain = (error: unknown): never => {
      if (error instanceof Temporary && this.#seated && !this.#session.isOpen) this.#noteLeaving(error);
      throw error;
    };
    this.#session.linger = (answer, since) => this.#scout.linger(giveUp, answer, since);
    try {
      await this.#session.nodes.retry(() => attempt().catch(explain), giveUp);
    } catch (error) {
      throw !this.remainingMs || hasCode(error, ...LOST) ? this.#lose(error) : error;
    } finally {
      this.#session.successor?.abandon();
      this.#session.linger = this.#session.successor = undefined;
    }
  }

  #noteLeaving({ message }: Temporary): void {
    this.#seated = false;
    this.#session.nodes.warn(`the claim of "${this.#stream.name}" leaves ${message}`);
  }

  async #move(): Promise<void> {
    const grant = await this.#candidate.claim("NOWAIT", this.#stream).catch((error: unknown) => {
      throw refusal(error) ? this.#lose(error) : error;
    });
    this.#adopt(grant?.stream ?? (await describe(this.#session, this.#stream.name)));
    // The other claim may yet fail. If it does not, the lease runs out.
    if (!grant) throw this.#session.fail("another program claims the stream");
    if (grant.tail === this.tail) this.#inDoubt = 0n;
    if (grant.tail !== this.tail + this.#inDoubt) {
      throw this.#lose(`the stream ends at entry ${grant.tail}, not at ${this.tail}`);
    }
    this.extend(...grant.renewal);
    this.#seated = true;
  }

  #adopt(stream: Stream): void {
    if (stream.fingerprint !== this.#stream.fingerprint) throw this.#lose("the name has passed to another stream");
    this.#stream = stream;
  }

  #lose(reason: unknown): NotLeader {
    if (this.remainingMs) this.reason = String(reason);
    this.end();
    return new NotLeader(`the claim of "${this.#stream.name}" has ended: ${this.reason}`);
  }
}

/** Waits for the claim, and calls the leader. Returns whether the claim was lost. */
export async function reign(candidate: Candidate, leader: (c: Claim) => unknown, stop: AbortSignal): Promise<boolean> {
  const { nodes } = candidate.session;
  candidate.session.overrides = `${LEADING}; ${candidate.settings}`;
  const grant = await candidate.campaign(stop);
  if (!grant) return false;
  const claim = new MovingClaim(candidate, grant);
  const forget = onAbort(stop, () => claim.interrupt());
  void claim.keep();
  const call = { running: true };
  let lost: boolean;
  try {
    nodes.info(`now the leader of "${candidate.target}", in term ${claim.term}`);
    if (claim.active) await leaderCall.run(call, leader, claim);
  } catch (error) {
    // Libraries have errors of their own for an aborted request, so any error may come from the loss of the claim.
    const excused = error instanceof Stopped || (!claim.remainingMs && claim.toldToStop);
    const deposed = !claim.remainingMs && [NotLeader, UnknownOutcome, Unavailable].some((e) => error instanceof e);
    const expected = deposed || causedBy(claim.signal, error) || causedBy(stop, error);
    if (!expected && !excused) throw error;
    if (!expected) nodes.warn(`the leader of "${candidate.target}" was interrupted`, error);
  } finally {
    [lost, call.running] = [!claim.remainingMs, false];
    forget();
    await claim.resign();
    nodes[lost ? "warn" : "info"](`no longer the leader of "${candidate.target}": ${claim.reason}`);
  }
  return lost;
}
