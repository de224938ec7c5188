import { randomUUID } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { NotLeader, Unavailable, UnknownOutcome } from "./errors.js";
import { clamp, now, RenewedLease } from "./lease.js";
import { hasCode, leavesDoubt, PATIENCE, refusal, type Session } from "./session.js";
import { describe, insert, knows, quote, type Stream, toRows } from "./stream.js";
import type { Claim, Row, Timed } from "./types.js";

const LOST = ["WA001", "55000", "42P01", "42501"]; // fenced, not claimed, dropped, revoked

type ClaimRow = Record<"term" | "tail_entry_id" | "lease_ms" | "valid_ms", bigint>;
type Renewal = [asked: number, period: number];
type Grant = { stream: Stream; term: bigint; tail: bigint; renewal: Renewal };

/** What all attempts to get and keep one claim share. With its token, none waits for the lease of an earlier one. */
export class Candidate {
  readonly #token = randomUUID();
  #attempt = 0;

  constructor(readonly session: Session, readonly stream: string, readonly name = "", private leaseMs?: number) {}

  /** Waits in line for a moment. Only NOWAIT tells a stream that is held from a node without a majority. */
  async campaign(): Promise<Grant | undefined> {
    return (await this.claim("NOWAIT")) ?? this.claim("WAIT");
  }

  async claim(mode: "WAIT" | "NOWAIT"): Promise<Grant | undefined> {
    await this.session.open();
    const options = "renew = 'client', token = $1, attempt = $2, writer = $3, lease = $4";
    const params = [this.#token, ++this.#attempt, this.name, this.leaseMs === undefined ? null : `${this.leaseMs}ms`];
    try {
      const sql = `CLAIM STREAM ${quote(this.stream)} ${mode} WITH (${options})`;
      const row = (await this.session.query<ClaimRow>(sql, params))[0]!;
      this.leaseMs = Number(row.lease_ms); // a shorter one would cut short the lease that it succeeds
      const stream = await describe(this.session, this.stream);
      // This shows that the name still means the claimed stream, and replaces the time that waiting has used up.
      return { stream, term: row.term, tail: row.tail_entry_id, renewal: await this.renew() };
    } catch (error) {
      if (hasCode(error, "55P03")) return undefined;
      throw hasCode(error, "WA001", "WA002", "55000") ? this.session.fail(error) : error;
    }
  }

  async renew(): Promise<Renewal> {
    const asked = now();
    const [row] = await this.session.query<ClaimRow>(`RENEW STREAM ${quote(this.stream)}`);
    return [asked, Number(row!.valid_ms)];
  }
}

class MovingClaim extends RenewedLease implements Claim {
  readonly term: bigint;
  tail: bigint;
  reason = "its lease has expired";
  readonly #candidate: Candidate;
  readonly #session: Session;
  #stream: Stream;
  #queue: Promise<unknown> = Promise.resolve(); // for the session
  #inDoubt = 0n; // rows after the tail that may be in the stream

  constructor(candidate: Candidate, grant: Grant) {
    super(...grant.renewal);
    [this.term, this.tail, this.#stream] = [grant.term, grant.tail, grant.stream];
    [this.#candidate, this.#session] = [candidate, candidate.session];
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

  async keep(): Promise<void> {
    while (this.remainingMs) {
      await this.#inTurn(() => this.#run()).catch(() => {}); // without renewals, the lease expires
      await delay(Math.min(this.period / 12, 200));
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
    const attempt = async (): Promise<void> => {
      // A renewal is due after a sixth of the period, and late after another third. That leaves half for a move.
      this.#session.patience = clamp(this.period / 3, 150, PATIENCE);
      if (!this.#session.isOpen) await this.#move();
      if (this.renewalDue) this.extend(...(await this.#candidate.renew()));
      if (!this.remainingMs) throw this.#lose(this.reason);
      await action?.();
    };
    try {
      await this.#session.nodes.retry(attempt, () => !this.remainingMs || now() >= deadline);
    } catch (error) {
      throw !this.remainingMs || hasCode(error, ...LOST) ? this.#lose(error) : error;
    }
  }

  async #move(): Promise<void> {
    const grant = await this.#candidate.claim("NOWAIT").catch((error: unknown) => {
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
  let grant: Grant | undefined;
  while (!grant && !stop.aborted) grant = await nodes.persist(() => candidate.campaign(), () => stop.aborted);
  if (!grant) return false;
  const claim = new MovingClaim(candidate, grant);
  const interrupt = (): void => claim.interrupt();
  stop.addEventListener("abort", interrupt);
  void claim.keep();
  let lost: boolean;
  try {
    if (claim.active && !stop.aborted) await leader(claim);
  } catch (error) {
    const aborted = claim.signal.aborted && error instanceof Error && error.name === "AbortError";
    const deposed = !claim.remainingMs && [NotLeader, UnknownOutcome, Unavailable].some((e) => error instanceof e);
    if (!aborted && !deposed) throw error;
  } finally {
    lost = !claim.remainingMs;
    stop.removeEventListener("abort", interrupt);
    await claim.resign();
  }
  if (lost) nodes.warn(`no longer the leader of "${candidate.stream}": ${claim.reason}`);
  return lost;
}
