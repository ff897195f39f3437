// Read-modify-write of one key.

import type { Buffer } from "node:buffer";
import { toBytes, toText } from "./bytes.ts";
import type { Call } from "./call.ts";
import { ConflictError, LostError } from "./errors.ts";
import { get } from "./reads.ts";
import type { Transport } from "./transport.ts";
import type { Bytes, UpdateOptions } from "./types.ts";
import { put } from "./writes.ts";

type Changer = (old: Buffer | undefined) => Bytes | Promise<Bytes>;

/** If the key's lease has ended since the read, the key has changed too. */
function isConflict(error: unknown): error is Error {
  return error instanceof ConflictError || (error instanceof LostError && error.code === "no_lease" && error.applied === "no");
}

export class Updater {
  readonly transport: Transport;
  /** By key, a signal that aborts when the last update in the line is over. */
  readonly #lines = new Map<string, AbortSignal>();

  constructor(transport: Transport) {
    this.transport = transport;
  }

  async update(call: Call, key: Buffer, change: Changer, options: UpdateOptions): Promise<Buffer> {
    const name = toText(key);
    const over = new AbortController();
    try {
      for (let round = 0; ; round++) {
        const outcome = await this.#attempt(call, key, change, options);
        if (!(outcome instanceof Error)) return outcome;
        // Updates that have had a conflict take turns. Otherwise n of them at once would need about n^2 attempts.
        const ahead = round === 0 ? this.#lines.get(name) : undefined;
        if (round === 0) this.#lines.set(name, over.signal);
        await (ahead ? call.until(ahead).sleep(Infinity) : call.sleep(Math.random() * Math.min(5 * 2 ** round, 200)));
        if (call.spent) throw outcome;
      }
    } finally {
      if (this.#lines.get(name) === over.signal) this.#lines.delete(name);
      over.abort();
    }
  }

  /** Resolves to the new value or to the conflict. What `change` throws is never taken for one. */
  async #attempt(call: Call, key: Buffer, change: Changer, { ttl, fence }: UpdateOptions): Promise<Buffer | Error> {
    const { entry, cluster } = await get(this.transport, call, key);
    const value = toBytes(await change(entry?.value), "the result of the change");
    const kept = { lease: ttl === undefined ? entry?.lease : undefined, flags: entry?.flags || undefined, contentType: entry?.contentType };
    try {
      await put(this.transport, call, key, value, { ...kept, ttl, fence, ifRevision: entry?.revision ?? 0 }, cluster);
      return value;
    } catch (error) {
      if (isConflict(error)) return error;
      throw error;
    }
  }
}
