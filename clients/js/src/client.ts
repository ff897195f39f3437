// The client: checks the arguments of each call, and hands it to the module that does the work.

import type { Buffer } from "node:buffer";
import { toBytes, toKey } from "./bytes.ts";
import { Call, CLOSED, now, signalsOf } from "./call.ts";
import { checkDuration, checkInteger, checkNames, checkTimeout, checkTtl } from "./check.ts";
import { KeptLease, type Leases } from "./lease.ts";
import { acquire } from "./lock.ts";
import { LiveMirror } from "./mirror.ts";
import * as reads from "./reads.ts";
import { entryOf, leaderOf } from "./records.ts";
import { findSettings } from "./settings.ts";
import { Transport } from "./transport.ts";
import type {
  Batch, Bytes, CallOptions, Change, ClientOptions, DeleteOptions, ElectionOptions, Entry, Leader, Lease, LeaseOptions, Lock, LockOptions,
  Mirror, PutOptions, ReadOptions, Txn, TxnResult, UpdateOptions, WatchOptions, WriteOptions,
} from "./types.ts";
import { Updater } from "./update.ts";
import { batchOf, follow, keySubject, leaders, lockSubject, prefixSubject } from "./watch.ts";
import * as writes from "./writes.ts";

const TTL_MS = 15_000;
const LOCK_WAIT_MS = 60_000;

const revisionOf = ({ revision }: ReadOptions) => (revision === undefined ? undefined : checkInteger(revision, "revision", 1));

/**
 * A client of one cluster, which any number of concurrent calls can share. Every call fails over between the nodes and
 * retries until its timeout, and a write is applied at most once. Durations are in milliseconds.
 */
export class Client {
  readonly #transport: Transport;
  readonly #updater: Updater;
  readonly #leases: Leases = new Set();
  readonly #closing = new AbortController();
  #closed: Promise<void> | undefined;

  /** Reads the settings and the credentials. The first call connects. */
  constructor(options: ClientOptions = {}) {
    this.#transport = new Transport(findSettings(options));
    this.#updater = new Updater(this.#transport);
  }

  /** Resolves to undefined for a missing key. */
  async get(key: Bytes, options: ReadOptions = {}): Promise<Entry | undefined> {
    return (await reads.get(this.#transport, this.#call(options, "revision"), toKey(key), revisionOf(options))).entry;
  }

  /** Resolves to the revision of the write. */
  async put(key: Bytes, value: Bytes, options: PutOptions = {}): Promise<number> {
    const call = this.#call(options, ...writes.ATTRIBUTES, "ifRevision", "fence");
    return writes.put(this.#transport, call, toKey(key), toBytes(value, "the value"), options);
  }

  /** Resolves to whether the key existed. */
  async delete(key: Bytes, options: DeleteOptions = {}): Promise<boolean> {
    const call = this.#call(options, "ifRevision", "fence");
    return await writes.remove(this.#transport, call, { path: reads.keyPath(toKey(key)) }, options) > 0;
  }

  /** Atomically deletes the keys under a non-empty prefix, and resolves to their number. */
  async deletePrefix(prefix: Bytes, options: WriteOptions = {}): Promise<number> {
    const call = this.#call(options, "fence");
    return writes.remove(this.#transport, call, { path: "/v1/kv", query: { prefix: toKey(prefix, "the prefix") } }, options);
  }

  /** Yields the keys under a prefix in byte order, all as they were at one revision. */
  async *list(prefix: Bytes = "", options: ReadOptions = {}): AsyncIterableIterator<Entry> {
    const call = this.#call(options, "revision");
    for await (const { records } of reads.pages(this.#transport, call, toBytes(prefix, "the prefix"), revisionOf(options))) {
      for (const record of records) {
        call.throwIfAborted();
        yield entryOf(record);
      }
    }
  }

  /** Yields the retained changes of a key, newest first. */
  async *history(key: Bytes, options: CallOptions = {}): AsyncIterableIterator<Change> {
    yield* reads.history(this.#transport, this.#call(options), toKey(key));
  }

  /** Atomically runs `then` if all compares hold, and otherwise `else`. A failed compare is not an error. */
  async txn(txn: Txn, options: WriteOptions = {}): Promise<TxnResult> {
    return writes.txn(this.#transport, this.#call(options, "fence"), txn, options);
  }

  /**
   * Replaces a value by `change(value)`, and resolves to the new one. After a conflict it calls `change` again, until the timeout.
   * The key keeps its flags, its content type and, unless you give `ttl`, its lease. It does not keep an earlier `ttl`.
   */
  async update(key: Bytes, change: (old: Buffer | undefined) => Bytes | Promise<Bytes>, options: UpdateOptions = {}): Promise<Buffer> {
    if (typeof change !== "function") throw new TypeError("the change must be a function");
    return this.#updater.update(this.#call(options, "ttl", "fence"), toKey(key), change, options);
  }

  /**
   * Yields the keys under a prefix with `reset`, and then every revision that changes them, once and in order.
   * If the history that it needs is gone, it yields the present keys with `reset` again.
   */
  async *watch(prefix: Bytes = "", options: WatchOptions = {}): AsyncIterableIterator<Batch> {
    const call = this.#call(options, "exact", "since");
    const transport = this.#transport;
    const subject = options.exact ? keySubject(transport, toKey(prefix)) : prefixSubject(transport, toBytes(prefix, "the prefix"));
    const since = options.since === undefined ? undefined : checkInteger(options.since, "since");
    for await (const news of follow(transport, call, subject, transport.settings.outage, since)) {
      if (news.reset || news.records.length > 0) yield batchOf(news);
    }
  }

  /** Resolves to a live map of the keys under a prefix, once it has them all. */
  async mirror(prefix: Bytes = "", options: CallOptions = {}): Promise<Mirror> {
    const call = this.#call(options);
    return LiveMirror.open(this.#transport, call, this.#call({ timeout: call.timeout }), toBytes(prefix, "the prefix"));
  }

  /** Resolves to a lease that renews itself. The keys that you put with it are deleted when it ends. */
  async lease(options: LeaseOptions = {}): Promise<Lease> {
    return KeptLease.grant(this.#transport, this.#leases, this.#call(options, "ttl"), checkTtl(options.ttl ?? TTL_MS));
  }

  /** Acquires a lock, or throws LockHeldError after `wait`. Pass the lock as the `fence` of the writes that it protects. */
  async lock(name: Bytes, options: LockOptions = {}): Promise<Lock> {
    return this.#acquire(this.#call(options, "value", "ttl", "wait"), name, options.value ?? "", options.ttl, options.wait ?? LOCK_WAIT_MS);
  }

  /** Resolves when this candidate leads, which means that it holds the lock `name`. Observers see `value`. */
  async election(name: Bytes, value: Bytes, options: ElectionOptions = {}): Promise<Lock> {
    return this.#acquire(this.#call(options, "ttl", "wait"), name, value, options.ttl, options.wait ?? Infinity);
  }

  /** Resolves to the holder of a lock or the leader of an election, if there is one. */
  async leader(name: Bytes, options: CallOptions = {}): Promise<Leader | undefined> {
    const { records: [record] } = await lockSubject(this.#transport, toKey(name, "the name")).read(this.#call(options));
    return record && leaderOf(record);
  }

  /** Yields the present leader and then each change. While there is no leader, that is undefined. */
  async *observe(name: Bytes, options: CallOptions = {}): AsyncIterableIterator<Leader | undefined> {
    yield* leaders(this.#transport, this.#call(options), toKey(name, "the name"), this.#transport.settings.outage);
  }

  /** Ends all calls with ClosedError, releases all leases and locks, and closes the connections. It never rejects. */
  close(): Promise<void> {
    return (this.#closed ??= this.#close());
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    this.#closing.abort(CLOSED);
    await Promise.all([...this.#leases].map((lease) => lease.release()));
    await this.#transport.pool.close();
  }

  #call(options: CallOptions, ...otherNames: string[]): Call {
    checkNames(options, [...otherNames, "signal", "timeout"]);
    return new Call(checkTimeout(options.timeout ?? this.#transport.settings.timeout), [this.#closing.signal, ...signalsOf(options)]);
  }

  #acquire(call: Call, name: Bytes, value: Bytes, ttl: number | undefined, wait: number): Promise<Lock> {
    return acquire(this.#transport, this.#leases, call, {
      name: toKey(name, "the name"),
      value: toBytes(value, "the value"),
      ttl: checkTtl(ttl ?? TTL_MS),
      waitsUntil: now() + checkDuration(wait, "wait", 0),
    });
  }
}
