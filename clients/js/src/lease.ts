// A lease that renews itself, and tells its holder before the cluster can expire it.

import { alarm, Call, now } from "./call.ts";
import { CompactedError, LostError, UnavailableError } from "./errors.ts";
import { duration, json, jsonBody, type Request, type Transport } from "./transport.ts";
import type { Lease } from "./types.ts";

/** The leases of a client that are not yet revoked, for its `close`. */
export type Leases = Set<KeptLease>;

interface Grant {
  readonly id: bigint;
  readonly cluster: string | undefined;
  readonly ttl: number;
}

const isGone = (error: unknown): error is Error => error instanceof LostError || error instanceof CompactedError;

/** Returns the time from which the TTL counts: when the successful attempt was sent. */
async function renew(transport: Transport, call: Call, { id, cluster, ttl }: Grant): Promise<number> {
  const request: Request = { method: "POST", path: `/v1/leases/${id}/renew`, cluster, patience: ttl / 8 };
  return (await transport.send(request, call)).exchange.startedAt;
}

export class KeptLease implements Lease {
  readonly id: bigint;
  readonly cluster: string | undefined;
  readonly #transport: Transport;
  readonly #leases: Leases;
  readonly #ttl: number;
  readonly #lost = new AbortController();
  #renewedAt: number;
  #problem: unknown;
  #cancelAlarm: () => void;
  #revoked: Promise<void> | undefined;

  private constructor(transport: Transport, leases: Leases, grant: Grant, renewedAt: number) {
    this.id = grant.id;
    this.cluster = grant.cluster;
    this.#transport = transport;
    this.#leases = leases.add(this);
    this.#ttl = grant.ttl;
    this.#renewedAt = renewedAt;
    this.#cancelAlarm = this.#setAlarm();
    void this.#keep(grant);
  }

  static async grant(transport: Transport, leases: Leases, call: Call, ttl: number): Promise<KeptLease> {
    for (;;) {
      // A retry does not restart the TTL, so it counts from the first attempt.
      let renewedAt = now();
      const answer = await transport.send({ method: "POST", path: "/v1/leases", body: jsonBody({ ttl: duration(ttl) }), once: true }, call);
      const grant = { id: BigInt(json<{ lease: string }>(answer).lease), cluster: answer.cluster, ttl };
      try {
        if (now() - renewedAt > ttl / 4) renewedAt = await renew(transport, call, grant);
      } catch (error) {
        if (isGone(error)) continue;
        throw error;
      }
      // A client that has begun to close would miss this lease.
      call.throwIfAborted();
      return new KeptLease(transport, leases, grant, renewedAt);
    }
  }

  get held(): boolean {
    return !this.signal.aborted && now() < this.#lossAt;
  }

  get signal(): AbortSignal {
    return this.#lost.signal;
  }

  get renewedAt(): number {
    return this.#renewedAt;
  }

  /** Stops the renewals. It revokes nothing, so that the holder has time to stop before another takes over. */
  lose(why: string, cause?: unknown): void {
    this.#cancelAlarm();
    this.#lost.abort(new LostError(why, "lost", "no", cause === undefined ? undefined : { cause }));
  }

  async release(): Promise<boolean> {
    const { held } = this;
    this.lose("the lease was released");
    await (this.#revoked ??= this.#revoke());
    return held;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release();
  }

  get #lossAt(): number {
    return this.#renewedAt + this.#ttl * 3 / 4;
  }

  #setAlarm(): () => void {
    return alarm(this.#lossAt, () => this.lose("the lease could not be renewed in time", this.#problem));
  }

  async #keep(grant: Grant): Promise<void> {
    const call = new Call(this.#transport.settings.timeout, [this.signal], Infinity);
    while (this.held) {
      await call.sleep(this.#renewedAt + this.#ttl / 4 - now());
      try {
        const renewedAt = await renew(this.#transport, call.again(Math.min(now() + call.timeout, this.#renewedAt + this.#ttl)), grant);
        // After a pause of this process, the response may be handled before the alarm.
        if (!this.held) break;
        this.#cancelAlarm();
        [this.#renewedAt, this.#problem] = [renewedAt, undefined];
        this.#cancelAlarm = this.#setAlarm();
      } catch (error) {
        if (isGone(error)) return this.lose("the cluster no longer has the lease", error);
        this.#problem = error;
        // A node may ban a client that keeps sending a refused token.
        await (error instanceof UnavailableError ? call.pause() : call.sleep(this.#ttl / 8));
      }
    }
    // After a suspension of the machine, the alarm is late.
    this.lose("the lease could not be renewed in time", this.#problem);
  }

  async #revoke(): Promise<void> {
    const call = new Call(Math.min(this.#transport.settings.timeout, this.#ttl), []);
    // If this fails, the lease expires by itself.
    await this.#transport.send({ method: "DELETE", path: `/v1/leases/${this.id}`, cluster: this.cluster }, call).catch(() => undefined);
    this.#leases.delete(this);
  }
}
