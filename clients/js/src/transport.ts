// Failover and retries: sends a request to one node after another, until it has a result or the deadline has come.

import { Buffer } from "node:buffer";
import { randomUUID } from "node:crypto";
import { percentEncode } from "./bytes.ts";
import { now, type Call } from "./call.ts";
import { trackCredential, type Credential } from "./credentials.ts";
import { AccessError, CompactedError, ConflictError, HoldfastError, LockHeldError, LostError, UnavailableError } from "./errors.ts";
import { Exchange, Pool, type Message } from "./http.ts";
import type { Endpoint, Settings } from "./settings.ts";

/** How often other clusters have answered since the request's own last did. */
export interface Tally {
  answers: number;
}

export interface Request {
  readonly method: "GET" | "PUT" | "POST" | "DELETE";
  readonly path: string;
  readonly query?: Record<string, Buffer | string | number | undefined>;
  readonly headers?: Record<string, string | undefined>;
  /** A function gives a new body for each attempt. */
  readonly body?: Buffer | (() => Buffer);
  /** It must be applied at most once, so it gets an idempotency key. */
  readonly once?: boolean;
  /** The id of the only cluster that may serve it. */
  readonly cluster?: string;
  /** For calls that count together, because hung nodes may use up the time of each. */
  readonly foreign?: Tally;
  /** The longest time for one attempt, if that is less than a third of the timeout. */
  readonly patience?: number;
  /** The node is rightly silent until this time. */
  readonly waitsUntil?: number;
  /** The body of a success is left to the caller, who must close the exchange. */
  readonly stream?: boolean;
}

export interface Answer {
  readonly exchange: Exchange;
  readonly cluster: string | undefined;
  /** For `moveOn`, if a stream breaks. */
  readonly position: number;
}

// The cluster remembers an idempotency key for twice as long.
const WRITE_MS_MOST = 300_000;
const NEW_TOKEN_MS = 2000;
const ERROR_CLASSES = new Map<string, typeof HoldfastError>(Object.entries({
  condition: ConflictError,
  fence: LostError,
  no_lease: LostError,
  not_holder: LostError,
  held: LockHeldError,
  compacted: CompactedError,
  other_cluster: CompactedError,
}));

export const duration = (ms: number): string => `${Math.ceil(ms)}ms`;
export const jsonBody = (value: object): Buffer => Buffer.from(JSON.stringify(value));
export const json = <T>({ exchange }: Answer): T => JSON.parse(exchange.body.toString()) as T;

function parseRefusal({ body, status }: Exchange): { code: string; error: string; expired?: boolean } {
  const fallback = { code: "unavailable", error: `HTTP status ${status}` };
  try {
    return { ...fallback, ...JSON.parse(body.toString()) as object };
  } catch {
    return fallback;
  }
}

/** With several addresses for a name, Node.js reports an AggregateError without a message. */
function describe(error: unknown): string {
  return error instanceof AggregateError ? error.errors.map(describe).join(", ") : (error as Error).message.trim();
}

/** What the calls of a client share: the connections, the credentials, and the choice of a node. */
export class Transport {
  readonly settings: Settings;
  readonly pool = new Pool();
  readonly credential: () => Credential;
  /** It only rises. The endpoint in use is this modulo their number. */
  position = 0;
  #moved = new AbortController();

  constructor(settings: Settings) {
    this.settings = settings;
    this.credential = trackCredential(settings);
  }

  get endpoint(): Endpoint {
    return this.settings.endpoints[this.position % this.settings.endpoints.length] as Endpoint;
  }

  /** Aborts when the client leaves the present endpoint. */
  get moved(): AbortSignal {
    return this.#moved.signal;
  }

  /** Calls that fail together move the client only once. */
  moveOn(from: number): void {
    if (from !== this.position) return;
    this.position++;
    this.#moved.abort();
    this.#moved = new AbortController();
  }

  /** Resolves with a success, and throws a HoldfastError for all else. */
  send(request: Request, call: Call): Promise<Answer> {
    return new Delivery(this, request, request.once ? call.again(Math.min(call.deadline, now() + WRITE_MS_MOST)) : call).run();
  }
}

/** All attempts of one request. */
class Delivery {
  readonly transport: Transport;
  readonly request: Request;
  readonly call: Call;
  readonly #problems = new Map<Endpoint, string>();
  readonly #untrusted = new Set<Endpoint>();
  readonly #foreign: Tally;
  #credential: Credential;
  #key: string | undefined;
  /** An attempt may have been applied. */
  #doubt = false;
  #failures = 0;

  constructor(transport: Transport, request: Request, call: Call) {
    this.transport = transport;
    this.request = request;
    this.call = call;
    this.#credential = transport.credential();
    this.#key = request.once ? randomUUID() : undefined;
    this.#foreign = request.foreign ?? { answers: 0 };
  }

  get #applied(): HoldfastError["applied"] {
    return this.#doubt ? "unknown" : "no";
  }

  async run(): Promise<Answer> {
    this.call.throwIfAborted();
    for (let due = now() < this.call.deadline; due; due = !this.call.spent && this.#mayRepeat()) {
      const answer = await this.#attempt();
      if (answer) return answer;
      this.call.throwIfAborted(this.#applied);
    }
    throw this.#unavailable("no node gave a result in time", "unavailable");
  }

  #mayRepeat(): boolean {
    return !this.#doubt || this.#key !== undefined;
  }

  /** Resolves to undefined if another attempt is due. */
  async #attempt(): Promise<Answer | undefined> {
    const { transport, request, call } = this;
    const { endpoint, position } = transport;
    const share = Math.min(call.deadline - now(), call.timeout / 3, request.patience ?? Infinity);
    const deadline = Math.max(now(), request.waitsUntil ?? 0) + share;
    const message = this.#compose(share);
    // A waiting request or a lock's watch cannot tell a hung node from a held lock, so it leaves when the client's other requests do.
    const limits = request.waitsUntil === undefined && request.query?.["lock"] === undefined ? call : call.until(transport.moved);
    const exchange = new Exchange(transport.pool, endpoint, this.#credential.tls, message, limits);
    const answer = () => ({ exchange, position, cluster: exchange.header("holdfast-cluster") });
    try {
      await exchange.start(message.body, deadline);
      if (request.stream && isSuccess(exchange)) return answer();
      await exchange.readBody(deadline);
    } catch (error) {
      exchange.close();
      this.#doubt ||= Boolean(request.once) && exchange.sent;
      call.throwIfAborted(this.#applied);
      return this.#failOver(endpoint, position, describe(error), exchange.untrusted);
    }
    exchange.close();
    if (isSuccess(exchange)) return answer();
    const problem = await this.#judge(exchange);
    return problem === undefined ? undefined : this.#failOver(endpoint, position, problem, false);
  }

  #compose(share: number): Message {
    const { method, path, query, headers, body, cluster } = this.request;
    const { token } = this.#credential;
    // The node gives up before we do, so that it can tell us why, and whether the write was applied.
    const parameters = defined({ ...query, timeout: duration(Math.max(1, share * 3 / 4)) })
      .map(([name, value]) => `${name}=${typeof value === "object" ? percentEncode(value) : value}`);
    const own = { "Authorization": token && `Bearer ${token}`, "Idempotency-Key": this.#key, "Holdfast-Cluster": cluster };
    return {
      method,
      path: `${path}?${parameters.join("&")}`,
      headers: Object.fromEntries(defined({ ...headers, ...own })),
      body: typeof body === "function" ? body() : body,
    };
  }

  /** Throws a final refusal. Otherwise returns the node's problem, or undefined if the same node deserves another attempt. */
  async #judge(exchange: Exchange): Promise<string | undefined> {
    const { status } = exchange;
    const applied = exchange.header("holdfast-applied");
    this.#doubt ||= Boolean(this.request.once) && (applied ? applied !== "no" : status < 400 || status >= 500);
    if (!isFromNode(exchange)) return `HTTP status ${status}, which is not from Holdfast's API`;
    const { code, error, expired } = parseRefusal(exchange);
    if (code === "other_cluster" && ++this.#foreign.answers < this.transport.settings.endpoints.length) return error;
    if (exchange.header("holdfast-cluster") === this.request.cluster) this.#foreign.answers = 0;
    // A full disk may have room for a delete, but not for the response that its key remembers.
    if (code === "full" && this.request.method === "DELETE" && !this.#doubt) this.#key = undefined;
    if (status >= 500 || status === 408 || status === 429) return error;
    if (status === 401 && !this.#doubt && await this.#awaitNewToken()) return undefined;
    // The file may be renewed late, so watches and campaigns treat this as an outage.
    const { tokenFile } = this.transport.settings;
    if (expired && tokenFile !== undefined) throw this.#unavailable(`the token in ${tokenFile} has expired`, "token_expired");
    // These speak for the earlier attempts too. Other refusals may come before the node has looked up the key.
    if (code === "condition" || exchange.header("holdfast-replayed")) this.#doubt = false;
    throw new (status === 401 || status === 403 ? AccessError : ERROR_CLASSES.get(code) ?? HoldfastError)(error, code, this.#applied);
  }

  /** A token is revoked a moment before its file has the new one. A node may ban a client that keeps sending the old one. */
  async #awaitNewToken(): Promise<boolean> {
    if (this.transport.settings.tokenFile === undefined) return false;
    const refused = this.#credential.token;
    const until = now() + NEW_TOKEN_MS;
    while ((this.#credential = this.transport.credential()).token === refused) {
      if (now() >= until || this.call.spent) return false;
      await this.call.pause();
      this.call.throwIfAborted();
    }
    return true;
  }

  async #failOver(endpoint: Endpoint, position: number, problem: string, untrusted: boolean): Promise<undefined> {
    const count = this.transport.settings.endpoints.length;
    this.#problems.set(endpoint, problem);
    this.transport.moveOn(position);
    if (untrusted) this.#untrusted.add(endpoint);
    else this.#untrusted.clear();
    if (this.#untrusted.size === count) throw this.#unavailable("no node has a certificate that this client trusts; check tlsCa and the endpoints", "tls");
    if (++this.#failures % count === 0) await this.call.pause();
    // An idempotency key belongs to its principal, so a write must keep its first credential.
    if (!this.request.once) this.#credential = this.transport.credential();
    return undefined;
  }

  #unavailable(summary: string, code: string): UnavailableError {
    const problems = [...this.#problems].map(([{ url }, problem]) => `${url}: ${problem}`);
    return new UnavailableError([summary, ...problems].join("; "), code, this.#applied);
  }
}

/** A response without this header is a proxy's. */
function isFromNode(exchange: Exchange): boolean {
  return exchange.header("holdfast-revision") !== undefined;
}

function isSuccess(exchange: Exchange): boolean {
  return isFromNode(exchange) && exchange.status >= 200 && exchange.status < 300;
}

function defined<T>(record: Record<string, T | undefined>): [string, T][] {
  return Object.entries(record).filter((entry): entry is [string, T] => entry[1] !== undefined);
}
