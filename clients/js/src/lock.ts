// Acquires a lock with a lease of its own, and notices when the lock is taken away.

import type { Buffer } from "node:buffer";
import { percentEncode, toText } from "./bytes.ts";
import { Call, now } from "./call.ts";
import { CompactedError, LockHeldError, LostError, UnavailableError } from "./errors.ts";
import { KeptLease, type Leases } from "./lease.ts";
import { exact } from "./records.ts";
import { duration, json, jsonBody, type Transport } from "./transport.ts";
import type { Lock } from "./types.ts";
import { follow, lockPath, lockSubject } from "./watch.ts";

export interface Claim {
  readonly name: Buffer;
  readonly value: Buffer;
  readonly ttl: number;
  readonly waitsUntil: number;
}

// A longer silence may look like a dead connection to a proxy.
const ROUND_MS = 60_000;
const BACKOFF_MS = 1000;

export class HeldLock implements Lock {
  readonly token: number;
  readonly kept: KeptLease;
  readonly name: string;
  readonly fence: string;
  readonly lease: bigint;

  constructor(name: Buffer, token: number, kept: KeptLease) {
    this.token = token;
    this.kept = kept;
    this.name = toText(name);
    this.fence = `${percentEncode(name)}=${token}`;
    this.lease = kept.id;
  }

  get held(): boolean {
    return this.kept.held;
  }

  get signal(): AbortSignal {
    return this.kept.signal;
  }

  release(): Promise<boolean> {
    return this.kept.release();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release();
  }
}

/** An admin can release a lock and leave its lease alone, so the renewals would never notice. */
async function guard(transport: Transport, { name, ttl }: Claim, { token, kept }: HeldLock): Promise<void> {
  for (let backoff = BACKOFF_MS; kept.held;) {
    const call = new Call(transport.settings.timeout, [kept.signal]);
    try {
      for await (const { records } of follow(transport, call, lockSubject(transport, name), Infinity)) {
        // A new cluster may give another holder the same token.
        if (records.some((record) => record.token !== token || record.lease !== String(kept.id))) return kept.lose("the lock was taken away");
        backoff = BACKOFF_MS;
      }
    } catch (error) {
      if (error instanceof UnavailableError) {
        await call.again().pause();
      } else {
        // A new token may come late. But a node may ban a client that keeps sending a refused one.
        await call.again(Infinity).sleep(Math.min(backoff, ttl / 8));
        backoff *= 2;
      }
    }
  }
}

/** Waits in the queue for one round. Asking again with the same lease is harmless. */
async function ask(transport: Transport, call: Call, claim: Claim, lease: KeptLease): Promise<number> {
  const waitsUntil = Math.min(claim.waitsUntil, now() + ROUND_MS);
  const fields = { lease: String(lease.id), value64: claim.value.toString("base64") };
  const body = () => jsonBody({ ...fields, wait: duration(Math.max(0, waitsUntil - now())) });
  const limits = call.again(Math.max(waitsUntil, now()) + call.timeout).until(lease.signal);
  const answer = await transport.send({ method: "POST", path: lockPath(claim.name), body, cluster: lease.cluster, waitsUntil }, limits);
  return exact(json<{ token: number }>(answer).token);
}

/** Resolves to the fencing token, or to undefined if the lease is lost first. */
async function queue(transport: Transport, call: Call, claim: Claim, lease: KeptLease): Promise<number | undefined> {
  for (let servedAt = now(); ;) {
    try {
      return await ask(transport, call, claim, lease);
    } catch (error) {
      call.throwIfAborted();
      if (!lease.held || error instanceof LostError || error instanceof CompactedError) return undefined;
      if (error instanceof LockHeldError) servedAt = now();
      else if (!(error instanceof UnavailableError) || now() - servedAt >= transport.settings.outage) throw error;
      else await call.again().pause();
      if (now() >= claim.waitsUntil) throw error;
    }
  }
}

/** A candidate often needs a lease while the cluster is down, because that is what ended its last one. */
async function obtainLease(transport: Transport, leases: Leases, call: Call, claim: Claim, servedAt: number): Promise<KeptLease> {
  const givesUpAt = Math.min(claim.waitsUntil, servedAt + transport.settings.outage);
  for (;;) {
    try {
      return await KeptLease.grant(transport, leases, call.again(Math.min(now(), claim.waitsUntil) + call.timeout), claim.ttl);
    } catch (error) {
      if (!(error instanceof UnavailableError) || error.code === "tls" || now() >= givesUpAt) throw error;
      await call.again().pause();
    }
  }
}

export async function acquire(transport: Transport, leases: Leases, call: Call, claim: Claim): Promise<Lock> {
  let lease = await obtainLease(transport, leases, call, claim, now());
  for (;;) {
    let token: number | undefined;
    try {
      token = await queue(transport, call, claim, lease);
    } catch (error) {
      // An abort must not wait for the cluster. The client's close still waits for this release.
      const released = lease.release();
      if (!call.aborted) await released;
      throw error;
    }
    if (token !== undefined && lease.held) {
      const lock = new HeldLock(claim.name, token, lease);
      void guard(transport, claim, lock);
      return lock;
    }
    void lease.release();
    lease = await obtainLease(transport, leases, call, claim, lease.renewedAt);
  }
}
