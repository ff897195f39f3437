// A live map of the keys under a prefix.

import type { Buffer } from "node:buffer";
import { Call, now, signalsOf } from "./call.ts";
import { checkInteger, checkNames, checkTimeout } from "./check.ts";
import { ClosedError, UnavailableError } from "./errors.ts";
import type { Transport } from "./transport.ts";
import type { CallOptions, Entry, Mirror } from "./types.ts";
import { batchOf, follow, prefixSubject, type News } from "./watch.ts";

export class LiveMirror implements Mirror {
  readonly #entries = new Map<string, Entry>();
  readonly #call: Call;
  readonly #closing = new AbortController();
  /** It is aborted and replaced whenever there is news, which wakes those who wait. */
  #news = new AbortController();
  #running: Promise<void> | undefined;
  #revision = 0;
  /** Counts the changes of the entries. */
  #edition = 0;
  #connected = false;
  #failure: unknown;

  private constructor(call: Call) {
    this.#call = call;
  }

  /** `opening` limits only the first read, and `lasting` all that follows. */
  static async open(transport: Transport, opening: Call, lasting: Call, prefix: Buffer): Promise<Mirror> {
    opening.throwIfAborted();
    const mirror = new LiveMirror(lasting);
    const stream = follow(transport, lasting.until(mirror.#closing.signal), prefixSubject(transport, prefix), Infinity);
    mirror.#running = mirror.#run(stream);
    try {
      await mirror.#until(() => mirror.#edition > 0, opening.again(Infinity));
    } catch (error) {
      await mirror.close();
      throw error;
    }
    return mirror;
  }

  get revision(): number {
    this.#read();
    return this.#revision;
  }

  get connected(): boolean {
    return this.#connected && !this.#call.aborted && this.#failure === undefined;
  }

  get size(): number {
    return this.#read().size;
  }

  get(key: string): Entry | undefined {
    return this.#read().get(key);
  }

  has(key: string): boolean {
    return this.#read().has(key);
  }

  keys() {
    return this.#read().keys();
  }

  values() {
    return this.#read().values();
  }

  entries() {
    return this.#read().entries();
  }

  [Symbol.iterator]() {
    return this.entries();
  }

  forEach(visit: (entry: Entry, key: string, mirror: Mirror) => void, thisArg?: unknown): void {
    this.#read().forEach((entry, key) => visit.call(thisArg, entry, key, this));
  }

  async wait(revision: number, options: CallOptions = {}): Promise<void> {
    checkInteger(revision, "revision");
    checkNames(options, ["signal", "timeout"]);
    const call = new Call(checkTimeout(options.timeout ?? this.#call.timeout), signalsOf(options));
    if (!await this.#until(() => this.#revision >= revision, call)) {
      throw new UnavailableError(`the mirror is at revision ${this.#revision}, and did not reach ${revision} in time`, "unavailable");
    }
  }

  async *changes(options: { signal?: AbortSignal } = {}): AsyncIterableIterator<Map<string, Entry>> {
    checkNames(options, ["signal"]);
    const call = new Call(Infinity, signalsOf(options));
    for (let seen = 0; await this.#until(() => this.#edition > seen, call);) {
      seen = this.#edition;
      yield new Map(this.#entries);
    }
  }

  async close(): Promise<void> {
    this.#failure ??= new ClosedError("the mirror is closed", "closed");
    this.#closing.abort();
    await this.#running;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #read(): Map<string, Entry> {
    if (this.#failure !== undefined) throw this.#failure;
    this.#call.throwIfAborted();
    return this.#entries;
  }

  /** Resolves to false at the deadline. */
  async #until(isReached: () => boolean, call: Call): Promise<boolean> {
    for (;;) {
      this.#read();
      call.throwIfAborted();
      if (isReached()) return true;
      if (now() >= call.deadline) return false;
      await call.until(this.#news.signal).sleep(Infinity);
    }
  }

  async #run(stream: AsyncIterable<News>): Promise<void> {
    try {
      for await (const news of stream) this.#apply(news);
    } catch (error) {
      this.#failure ??= error;
      this.#news.abort();
    }
  }

  #apply(news: News): void {
    const { revision, changes, reset } = batchOf(news);
    if (reset) this.#entries.clear();
    for (const { key, entry } of changes) {
      if (entry) this.#entries.set(key, entry);
      else this.#entries.delete(key);
    }
    if (reset || changes.length > 0) this.#edition++;
    this.#revision = revision;
    this.#connected = news.connected;
    this.#news.abort();
    this.#news = new AbortController();
  }
}
