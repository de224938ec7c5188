import { types } from "node:util";
import type { Candidate, Grant } from "./candidate.js";
import { Trimmed } from "./errors.js";
import { clamp, now, RenewedLease } from "./lease.js";
import { Temporary } from "./nodes.js";
import { MAX_PAGE_BYTES, Pager, toEntry } from "./page.js";
import { hasCode, isTrimmed, PATIENCE, type RawRows, type Session } from "./session.js";
import { causedBy, onAbort, settles } from "./signals.js";
import { quote } from "./stream.js";
import type { ClaimedEntry, Entry } from "./types.js";

const ACK_EVERY = 100; // within a page

type Handler<R> = (entry: ClaimedEntry<R>) => unknown;

/** Carries a handler's error past the code that would take it for one of the consumer's own session. */
class HandlerFailed extends Error {}

/**
 * One claim of a consumer, on one connection. Unlike a leader's claim it does not move: a RESTART or a recovery may
 * have changed the position meanwhile, so the next turn always begins where the cluster says.
 */
class Turn<R> {
  readonly lease: RenewedLease;
  readonly #session: Session;
  readonly #pager = new Pager(1); // more rows might close the session in every turn, if they are huge
  #unacknowledged?: bigint; // the last entry that was handled
  #acknowledgedAt = now();

  constructor(readonly candidate: Candidate, readonly grant: Grant, readonly handler: Handler<R>) {
    this.lease = new RenewedLease(...grant.renewal);
    this.#session = candidate.session;
    this.#session.patience = clamp(this.lease.period / 2, 2000, PATIENCE); // RECEIVE waits for up to a sixth
  }

  /** Returns when the signal aborts or, with untilEmpty, at the stream's end. Throws if the turn is lost. */
  async serve(stop: AbortSignal, untilEmpty: boolean): Promise<void> {
    while (!stop.aborted) {
      await this.#acknowledge(); // RECEIVE begins after the stored position
      await this.#keep();
      const page = await this.#receive(untilEmpty ? 0 : Math.ceil(Math.min(400, this.lease.period / 6)));
      if (untilEmpty && !page.rows.length) return;
      for (const row of page.rows) {
        await this.#keep();
        if (stop.aborted) return;
        await this.#handle(toEntry(page, row, this.grant.stream.fingerprint), stop);
      }
    }
  }

  /** Acknowledges what was handled, and lets a standby begin. */
  async end(): Promise<void> {
    this.lease.end();
    try {
      await this.#acknowledge();
      if (this.#session.isOpen) await this.#session.query(`RELEASE ${this.candidate.object}`);
    } catch (error) { // the standby waits for the lease
      if (this.#unacknowledged) this.#session.nodes.warn(`handled entries may come again: ${String(error)}`);
    }
    this.#session.close();
    this.#session.patience = PATIENCE;
  }

  #receive(waitMs: number): Promise<RawRows> {
    const sql = `RECEIVE * FROM ${quote(this.candidate.target)}`;
    return this.#pager.read(this.#session, MAX_PAGE_BYTES, (limit) => `${sql} LIMIT ${limit} WAIT '${waitMs}ms'`);
  }

  /** Keeps the claim while the handler runs. It never ends before the handler does. */
  async #handle(entry: Entry<R>, stop: AbortSignal): Promise<void> {
    const handling = this.#call(entry);
    try {
      while (!(await settles(handling, Math.min(ACK_EVERY, this.lease.period / 12)))) await this.#keep();
    } catch (error) {
      this.lease.end();
      await handling.catch(() => {});
      throw error;
    }
    try {
      if (await handling) this.#unacknowledged = entry.entryId;
    } catch (cause) {
      const excused = !this.lease.remainingMs || this.lease.toldToStop || causedBy(stop, cause);
      if (!excused) throw new HandlerFailed("", { cause });
    }
  }

  /** Returns whether the handler has finished the entry. If not, the lease is over or the call is stopped. */
  async #call(entry: Entry<R>): Promise<boolean> {
    const { lease } = this;
    const claimed = Object.defineProperties(entry, { // not enumerable: to copy an entry is not to ask the lease
      active: { get: () => lease.active },
      remainingMs: { get: () => lease.remainingMs },
      signal: { get: () => lease.signal },
      sleep: { value: (ms: number) => lease.sleep(ms) },
    });
    const result = await this.handler(claimed as ClaimedEntry<R>);
    if (types.isGeneratorObject(result)) throw new TypeError("the handler has not run: it must not be a generator");
    return !lease.toldToStop;
  }

  async #keep(): Promise<void> {
    if (now() - this.#acknowledgedAt >= ACK_EVERY) await this.#acknowledge();
    if (this.lease.renewalDue) this.lease.extend(...(await this.candidate.renew()));
    if (!this.lease.remainingMs) throw new Temporary("its lease has expired");
    if (!this.#session.isOpen) throw new Temporary("the connection is closed");
  }

  async #acknowledge(): Promise<void> {
    if (!this.#unacknowledged) return;
    await this.#session.query(`ACK ${this.candidate.object} TO $1`, [this.#unacknowledged]);
    [this.#unacknowledged, this.#acknowledgedAt] = [undefined, now()];
  }
}

/** Takes turns as the reader of a consumer, until the signal aborts or something fails for good. */
export async function consume<R>(
  candidate: Candidate, handler: Handler<R>, stop: AbortSignal, untilEmpty: boolean,
): Promise<void> {
  const takeTurn = async (): Promise<void> => {
    const grant = await candidate.campaign(stop);
    if (!grant) return;
    const turn = new Turn(candidate, grant, handler);
    const forget = onAbort(stop, () => turn.lease.interrupt());
    try {
      await turn.serve(stop, untilEmpty);
    } catch (error) {
      throw hasCode(error, "WA001", "55000") ? new Temporary(String(error)) : error; // fenced, or restarted
    } finally {
      forget();
      await turn.end();
    }
  };
  await candidate.session.nodes.persist(takeTurn, () => stop.aborted).catch((cause: unknown) => {
    if (cause instanceof HandlerFailed) throw cause.cause;
    throw isTrimmed(cause) ? new Trimmed(String(cause), { cause }) : cause;
  });
}
