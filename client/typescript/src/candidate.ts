import { randomUUID } from "node:crypto";
import { now } from "./lease.js";
import { PROGRAM_NAME } from "./nodes.js";
import { hasCode, type Session } from "./session.js";
import { describe, keepsName, quote, type Stream } from "./stream.js";
import type { LeadOptions } from "./types.js";

type ClaimRow = Record<"term" | "tail_entry_id" | "lease_ms" | "valid_ms", bigint> & { stream: string };
type Renewal = [asked: number, period: number];
export type Grant = { stream: Stream; term: bigint; tail: bigint; leaseMs: number; renewal: Renewal };

/** What all attempts to get and keep one claim share. With its token, none waits for the lease of an earlier one. */
export class Candidate {
  readonly object: string; // as statements name it
  readonly settings: string; // SQL that runs in each of its sessions
  readonly #token = randomUUID();
  readonly #name: string;
  #leaseMs?: number;
  #attempt = 0;

  constructor(
    readonly session: Session,
    readonly kind: "STREAM" | "CONSUMER",
    readonly target: string,
    { name = PROGRAM_NAME, leaseMs, service }: LeadOptions,
  ) {
    this.object = `${kind} ${quote(target)}`;
    this.settings = service ? `SET walle_client.service = '${service.replaceAll("'", "''")}'` : "";
    [this.#name, this.#leaseMs] = [name, leaseMs];
  }

  /** Waits in line until the signal. Only NOWAIT tells a claim that is held from a node without a majority. */
  async campaign(stop: AbortSignal): Promise<Grant | undefined> {
    const attempt = async (): Promise<Grant | undefined> => (await this.claim("NOWAIT")) ?? this.claim("WAIT");
    let grant: Grant | undefined;
    while (!grant && !stop.aborted) grant = await this.session.nodes.persist(attempt, () => stop.aborted);
    return grant;
  }

  /** Makes one attempt. A move knows its stream, and has no time to ask slow nodes for it again. */
  async claim(mode: "WAIT" | "NOWAIT", known?: Stream): Promise<Grant | undefined> {
    await this.session.open();
    const options = "renew = 'client', token = $1, attempt = $2, writer = $3, lease = $4";
    const sql = `CLAIM ${this.object} ${mode} WITH (${options})`;
    const lease = this.#leaseMs === undefined ? null : `${this.#leaseMs}ms`;
    let row: ClaimRow | undefined;
    try {
      row = (await this.session.query<ClaimRow>(sql, [this.#token, ++this.#attempt, this.#name, lease]))[0]!;
      this.#leaseMs = Number(row.lease_ms); // a shorter one would have to wait for the lease that it succeeds
      const name = this.kind === "STREAM" ? this.target : row.stream;
      const stream = known && (await keepsName(this.session, known)) ? known : await describe(this.session, name);
      // This shows that the name still means what was claimed, and replaces the time that waiting has used up.
      return { stream, term: row.term, tail: row.tail_entry_id, leaseMs: this.#leaseMs, renewal: await this.renew() };
    } catch (error) {
      if (hasCode(error, "55P03")) return undefined;
      if (!row && this.kind === "STREAM" && hasCode(error, "55000")) throw error; // the stream is another service's
      const streamRenamed = this.kind === "CONSUMER" && hasCode(error, "42P01");
      throw streamRenamed || hasCode(error, "WA001", "WA002", "55000") ? this.session.fail(error) : error;
    }
  }

  async renew(): Promise<Renewal> {
    const asked = now();
    const [row] = await this.session.query<ClaimRow>(`RENEW ${this.object}`);
    return [asked, Number(row!.valid_ms)];
  }
}
