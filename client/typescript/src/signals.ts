// Waiting, and how an AbortSignal ends it.

import { clamp } from "./lease.js";

const listeners = new WeakMap<AbortSignal, Set<() => void>>();

/**
 * Calls the listener once the signal has aborted. Returns a function that removes the listener.
 *
 * A thousand followers may share a signal that lives as long as the process. Node would warn of so many listeners, so
 * a signal gets only one from this package.
 */
export function onAbort(signal: AbortSignal | undefined, listener: () => void): () => void {
  if (signal?.aborted) listener();
  if (!signal || signal.aborted) return () => {};
  const all = listeners.get(signal) ?? new Set();
  if (!all.size) signal.addEventListener("abort", callListeners);
  listeners.set(signal, all.add(listener));
  return () => {
    all.delete(listener);
    if (!all.size) signal.removeEventListener("abort", callListeners);
  };
}

function callListeners(this: AbortSignal): void {
  for (const listener of listeners.get(this) ?? []) listener();
}

/** Returns a controller that aborts when one of the signals does. Abort it in the end, so that they forget it. */
export function linkedTo(...signals: (AbortSignal | undefined)[]): AbortController {
  const controller = new AbortController();
  for (const signal of signals) onAbort(controller.signal, onAbort(signal, () => controller.abort(signal?.reason)));
  return controller;
}

/** Reports whether a promise settles in time. If this process was paused, answers that have arrived still count. */
export function settles(promise: Promise<unknown>, ms: number, signal?: AbortSignal): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => setImmediate(end, false), clamp(ms, 1, 2 ** 31 - 1));
    const forget = onAbort(signal, () => queueMicrotask(() => end(false)));
    function end(settled: boolean): void {
      clearTimeout(timer);
      forget();
      resolve(settled);
    }
    promise.then(() => end(true), () => end(true));
  });
}

// The names that fetch and Node, axios, got and this package give to the error of an aborted call.
const ABORTED: unknown[] = ["AbortError", "CanceledError", "CancelError", "Stopped"];

/** Reports whether the signal has aborted, and the error or one of its causes is that of an aborted call. */
export function causedBy(signal: AbortSignal, error: unknown, depth = 5): boolean {
  if (!signal.aborted || !depth) return false;
  const { name, cause, errors } = Object(error) as Partial<AggregateError>;
  if (error === signal.reason || ABORTED.includes(name)) return true;
  return causedBy(signal, cause ?? errors?.[0], depth - 1);
}

/**
 * Returns a generator whose return and throw also abort its signal. A plain generator would first wait for its pending
 * next, so a response that is piped from a quiet stream would stay for ever after its visitor has left.
 */
export function interruptible<T>(start: (left: AbortSignal) => AsyncGenerator<T, void>): AsyncGenerator<T, void> {
  const left = new AbortController();
  const generator = start(left.signal);
  const [finish, fail] = [generator.return.bind(generator), generator.throw.bind(generator)];
  generator.return = (value) => (left.abort(), finish(value));
  generator.throw = (error) => (left.abort(), fail(error));
  return generator;
}

/** Returns a signal that SIGINT or SIGTERM aborts. The same one again ends the process. */
export function stopOnSignals(): AbortSignal {
  const controller = new AbortController();
  for (const name of ["SIGINT", "SIGTERM"]) process.once(name, () => controller.abort());
  return controller.signal;
}
