// The public types. Every duration is in milliseconds.

import type { Buffer } from "node:buffer";

/**
 * A key, prefix, lock name or value. A string is stored as UTF-8.
 *
 * Keys are returned as strings. A byte that is not valid UTF-8 appears as the lone surrogate U+DC00 + byte, and is stored as that byte again.
 */
export type Bytes = string | Uint8Array;

/** A missing setting comes from its HOLDFAST_ variable, or else from client.conf, as for holdfastctl. */
export interface ClientOptions {
  /** Each is HOST:PORT, https://HOST:PORT or unix:PATH. A string may list several, with commas. Default: 127.0.0.1:8080. */
  endpoints?: string | readonly string[];
  /** The path of a client.conf, or of its directory. With it, the variables are ignored. Default: ~/.config/holdfast, then /etc/holdfast. */
  config?: string;
  token?: string;
  /** This file and the three for TLS may be replaced while the client runs. */
  tokenFile?: string;
  tlsCa?: string;
  tlsCertificate?: string;
  /** Default: the file of the certificate. */
  tlsKey?: string;
  /** The deadline of a call, with all its retries. Default: 10 seconds. */
  timeout?: number;
  /** How long a watch, an observer or a waiting lock goes on while no node serves it. Default: 5 minutes. It may be Infinity. */
  outage?: number;
}

export interface CallOptions {
  /** Ends the call or the iteration with AbortError. It has no effect on a mirror, lease or lock that the call has returned. */
  signal?: AbortSignal;
  /** Overrides the client's timeout. An iterator has this much time for each page or reconnection. */
  timeout?: number;
}

export interface ReadOptions extends CallOptions {
  /** Reads the state at this earlier revision. */
  revision?: number;
}

export interface WriteOptions extends CallOptions {
  /** Writes only while this lock is held, and otherwise throws LostError. A string is a lock's `fence`. */
  fence?: Lock | string;
}

export interface DeleteOptions extends WriteOptions {
  /** Writes only if the key has this `revision`, or for 0 does not exist. Otherwise throws ConflictError. */
  ifRevision?: number;
}

/** What is stored with a value. A put with neither `ttl` nor `lease` makes its key permanent. */
export interface Attributes {
  ttl?: number;
  lease?: Lease | bigint;
  flags?: bigint;
  contentType?: string;
}

export interface PutOptions extends DeleteOptions, Attributes {}

export interface UpdateOptions extends WriteOptions {
  ttl?: number;
}

export interface WatchOptions extends CallOptions {
  /** Watches just this key, and not all that begin with it. */
  exact?: boolean;
  /** Begins with the changes after this revision, and not with the present keys, unless it is compacted or in the future. */
  since?: number;
}

export interface LeaseOptions extends CallOptions {
  /** How long the lease outlasts this process. Default: 15 seconds. */
  ttl?: number;
}

export interface ElectionOptions extends LeaseOptions {
  /** How long to wait for the holder. Default: a minute for a lock, Infinity for an election. */
  wait?: number;
}

export interface LockOptions extends ElectionOptions {
  /** Describes the holder to others. */
  value?: Bytes;
}

/** When a change was made and, if you may see that, by whom. */
export interface Byline {
  readonly time: Date | undefined;
  readonly by: string | undefined;
  readonly byIssuer: string | undefined;
}

export interface Entry extends Byline {
  readonly key: string;
  readonly value: Buffer;
  /** The value, read as UTF-8. */
  readonly text: string;
  /** The revision of the last change. */
  readonly revision: number;
  readonly createRevision: number;
  /** The number of writes since the key was created. */
  readonly version: number;
  readonly lease: bigint | undefined;
  readonly flags: bigint;
  /** Lists do not have it. `get` also omits application/octet-stream, which is the default. */
  readonly contentType: string | undefined;
}

export interface Change extends Byline {
  readonly key: string;
  readonly revision: number;
  /** Undefined for a deletion. */
  readonly entry: Entry | undefined;
}

/** All the watched changes of one revision. */
export interface Batch {
  readonly revision: number;
  readonly changes: readonly Change[];
  /** If true, forget what you knew: `changes` has all keys that exist at this revision. */
  readonly reset: boolean;
}

type Operator = "=" | "!=" | "<" | ">";

/** For a missing key, the numbers are 0 and a compare of the value fails. */
export type Compare =
  | readonly [key: Bytes, field: "value", operator: Operator, operand: Bytes]
  | readonly [key: Bytes, field: "revision" | "createRevision" | "version", operator: Operator, operand: number]
  | readonly [key: Bytes, field: "lease", operator: Operator, operand: Lease | bigint];

export type Step = ({ put: Bytes; value: Bytes } & Attributes) | { delete: Bytes } | { get: Bytes };

export interface Txn {
  if?: readonly Compare[];
  then?: readonly Step[];
  else?: readonly Step[];
}

export interface TxnResult {
  /** Whether all compares held, so that `then` ran. */
  readonly succeeded: boolean;
  readonly revision: number;
  /** One for each `get` of the branch that ran; undefined for a missing key. */
  readonly entries: readonly (Entry | undefined)[];
}

/** A live copy of the keys under a prefix. It changes by whole revisions. Once it is closed or has lost access, every read throws. */
export interface Mirror extends ReadonlyMap<string, Entry> {
  readonly revision: number;
  /** False while no node serves the mirror. It then keeps its keys, which may be out of date. */
  readonly connected: boolean;
  /** Waits until the mirror has this revision, such as that of your own write under its prefix. */
  wait(revision: number, options?: CallOptions): Promise<void>;
  /** Yields a copy of the map at once, and another after each change. A slow reader skips states. */
  changes(options?: { signal?: AbortSignal }): AsyncIterableIterator<Map<string, Entry>>;
  close(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

/** What the client keeps renewing until it is released or lost. A loss is final. */
export interface Holding {
  /** It compares the clock, so it is right even straight after the process was paused. */
  readonly held: boolean;
  /** Aborts with a LostError on a loss or a release. If renewals fail, that is a quarter of the TTL before the cluster expires the lease. */
  readonly signal: AbortSignal;
  /** Resolves to whether it was still held. It never rejects: if no node responds, the lease expires by itself. */
  release(): Promise<boolean>;
  [Symbol.asyncDispose](): Promise<void>;
}

export interface Lease extends Holding {
  readonly id: bigint;
}

export interface Lock extends Holding {
  readonly name: string;
  /** The fencing token, which is higher for each new holder. */
  readonly token: number;
  /** The id of the lock's own lease. */
  readonly lease: bigint;
  /** The name and the token, as another process can pass them for `fence`. */
  readonly fence: string;
}

export interface Leader {
  readonly token: number;
  readonly value: Buffer;
  /** The value, read as UTF-8. */
  readonly text: string;
}
