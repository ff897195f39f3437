// Deadlines and cancellation. Every time here is on the monotonic clock.

import { uptime } from "node:os";
import { AbortError, ClosedError, type HoldfastError } from "./errors.ts";

const TIMER_MS_MOST = 2 ** 31 - 1;
const PAUSE_MS = 100;
const JUMP_MS = 250;

/** The reason with which a client aborts its own signal. */
export const CLOSED = Symbol("closed");

let dateAhead = Date.now() - performance.now();
let uptimeAhead = uptime() * 1000 - performance.now();
let suspended = 0;

/**
 * performance.now() stands still while the machine is suspended, whereas leases and idempotency keys still expire.
 * The uptime goes on, but is slow to read, so this waits for a jump of the date.
 */
export function now(): number {
  const awake = performance.now();
  if (Math.abs(Date.now() - awake - dateAhead) > JUMP_MS) {
    const before = uptimeAhead;
    [dateAhead, uptimeAhead] = [Date.now() - performance.now(), uptime() * 1000 - performance.now()];
    if (uptimeAhead - before > JUMP_MS / 2) suspended += uptimeAhead - before;
  }
  return awake + suspended;
}

/** Returns the function that cancels the alarm. Unlike setTimeout, it never rings early, however far away the time is. */
export function alarm(time: number, ring: () => void): () => void {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const arm = (): void => {
    timer = setTimeout(() => (now() >= time ? ring() : arm()), Math.max(0, Math.min(Math.ceil(time - now()), TIMER_MS_MOST)));
  };
  arm();
  return () => clearTimeout(timer);
}

// Many calls may share a signal. Node.js warns of a leak at its eleventh listener, so each signal gets only one.
const listeners = new WeakMap<AbortSignal, Set<() => void>>();

function listenersOf(signal: AbortSignal): Set<() => void> {
  const known = listeners.get(signal);
  if (known) return known;
  const added = new Set<() => void>();
  listeners.set(signal, added);
  signal.addEventListener("abort", () => added.forEach((listener) => listener()), { once: true });
  return added;
}

export function signalsOf({ signal }: { signal?: AbortSignal }): AbortSignal[] {
  if (signal !== undefined && typeof signal?.aborted !== "boolean") throw new TypeError("signal must be an AbortSignal");
  return signal ? [signal] : [];
}

/** The limits of one call: its deadline, and the signals that end it sooner. */
export class Call {
  readonly timeout: number;
  readonly signals: readonly AbortSignal[];
  readonly deadline: number;

  constructor(timeout: number, signals: readonly AbortSignal[], deadline = now() + timeout) {
    this.timeout = timeout;
    this.signals = signals;
    this.deadline = deadline;
  }

  /** The same call with a new deadline, as for the next page. */
  again(deadline?: number): Call {
    return new Call(this.timeout, this.signals, deadline);
  }

  /** The same call, which this signal ends too. */
  until(signal: AbortSignal): Call {
    return new Call(this.timeout, [...this.signals, signal], this.deadline);
  }

  get aborted(): boolean {
    return this.signals.some((signal) => signal.aborted);
  }

  /** Is it too late to try again? A write that the deadline cuts short would turn a certain failure into an unknown outcome. */
  get spent(): boolean {
    return this.deadline - now() <= Math.min(this.timeout / 10, 1000);
  }

  throwIfAborted(applied: HoldfastError["applied"] = "no"): void {
    const signal = this.signals.find(({ aborted }) => aborted);
    if (signal?.reason === CLOSED) throw new ClosedError("the client is closed", "closed", applied);
    if (signal) throw new AbortError("the call was aborted", "aborted", applied, { cause: signal.reason });
  }

  /** Returns the function that removes the listener. */
  onAbort(listener: () => void): () => void {
    const sets = this.signals.map(listenersOf);
    sets.forEach((set) => set.add(listener));
    return () => sets.forEach((set) => set.delete(listener));
  }

  /** Resolves after that time, at the deadline or on an abort, whichever is first. */
  sleep(ms: number): Promise<void> {
    if (this.aborted) return Promise.resolve();
    return new Promise((resolve) => {
      const wake = () => {
        cancel();
        unlisten();
        resolve();
      };
      const cancel = alarm(Math.min(now() + ms, this.deadline), wake);
      const unlisten = this.onAbort(wake);
    });
  }

  /** Sleeps between retries, for a random time, so that clients do not return in step. */
  pause(): Promise<void> {
    return this.sleep(PAUSE_MS * (0.5 + Math.random()));
  }
}
