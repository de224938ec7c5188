import { setTimeout as delay } from "node:timers/promises";
import type { Lease } from "./types.js";

let offset = Date.now() - performance.now();
let suspended = 0;

/**
 * Reads a monotonic clock, in milliseconds. Node's own stands still while the machine is suspended, so a leap of the
 * wall clock counts as time too. If the wall clock was merely set, a lease ends early, which is safe.
 */
export function now(): number {
  const wall = Date.now();
  const monotonic = performance.now();
  const leap = wall - monotonic - offset;
  offset += leap;
  if (leap > 250) suspended += leap;
  return monotonic + suspended;
}

export const clamp = (value: number, min: number, max: number): number => Math.min(Math.max(value, min), max);

/** The longest timer. Timers miss a suspension, and overflow after 24 days. */
const MAX_TIMER = 1000;

export class RenewedLease implements Lease {
  #controller?: AbortController; // made on demand: an abort builds an error with a stack trace, which few jobs need
  #interrupted = false;
  #seenInactive = false;
  #signalTaken = false;
  #timer?: NodeJS.Timeout;

  /** `asked` is a time before the statement that has granted the period was sent. */
  constructor(private asked: number, public period: number) {
    this.#watch();
  }

  get remainingMs(): number {
    return Math.max(0, this.asked + this.period - now());
  }

  get active(): boolean {
    this.#seenInactive = !this.remainingMs || this.#interrupted;
    return !this.#seenInactive;
  }

  get signal(): AbortSignal {
    this.#signalTaken = true;
    return this.#signal();
  }

  #signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.#interrupted) this.#controller.abort();
    return this.#controller.signal;
  }

  /** Whether the holder may have stopped early, because it has learned that the lease is not active. */
  get toldToStop(): boolean {
    return this.#seenInactive || (this.#signalTaken && this.#interrupted);
  }

  get renewalDue(): boolean {
    return this.remainingMs > 0 && this.remainingMs < (this.period * 5) / 6;
  }

  async sleep(ms: number): Promise<boolean> {
    for (const deadline = now() + ms; this.active && now() < deadline; ) {
      await delay(clamp(deadline - now(), 1, MAX_TIMER), null, { signal: this.#signal() }).catch(() => {});
    }
    return this.active;
  }

  extend(asked: number, period: number): void {
    if (this.remainingMs) [this.asked, this.period] = [asked, period];
    this.#watch();
  }

  /** Asks the holder to stop. The lease goes on. */
  interrupt(): void {
    this.#interrupted = true;
    this.#controller?.abort();
  }

  end(): void {
    this.extend(0, 0);
  }

  #watch(): void {
    clearTimeout(this.#timer);
    if (!this.remainingMs) return this.interrupt();
    this.#timer = setTimeout(() => this.#watch(), Math.min(this.remainingMs, MAX_TIMER)).unref();
  }
}
