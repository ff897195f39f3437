// One HTTP request and its response. This is the only file that touches sockets.

import { Buffer } from "node:buffer";
import * as http from "node:http";
import * as https from "node:https";
import * as net from "node:net";
import { alarm, now, type Call } from "./call.ts";
import type { Credential } from "./credentials.ts";
import type { Endpoint } from "./settings.ts";

export interface Message {
  readonly method: string;
  readonly path: string;
  readonly headers: Record<string, string>;
  readonly body: Buffer | undefined;
}

interface Dialing extends net.TcpNetConnectOpts {
  /** A request that is destroyed has no other way to end a connection that it has not got yet. */
  readonly abandoned: AbortSignal;
}

const NEWLINE = 10;

/** The TCP connection under each TLS socket. */
const carriers = new WeakMap<net.Socket, net.Socket>();

/**
 * Node.js destroys a connected socket if unread bytes wait on it when a request takes it. On a new one, those are the server's half of the
 * handshake. There is no option for this, so the check is turned off until the handshake is over.
 */
function expectHandshake(secure: net.Socket): void {
  const handle = (secure as unknown as { _handle: { hasPendingRead?: () => boolean } })._handle;
  handle.hasPendingRead = () => false;
  secure.once("secureConnect", () => delete handle.hasPendingRead);
}

/** Node.js cannot reset a TLS socket, so this agent opens the TCP connection itself. It is in `open` until it has closed. */
function secureAgent(open: Set<net.Socket>): https.Agent {
  const agent = new https.Agent({ keepAlive: true });
  // The versions of @types/node disagree about this method, so no subclass would fit them all.
  const encrypt = (agent as unknown as { createConnection(options: object): net.Socket }).createConnection.bind(agent);
  const createConnection = (options: Dialing, done: (error: Error | null, socket?: net.Socket) => void): void => {
    const tcp = net.connect(options).once("error", done);
    open.add(tcp.once("close", () => open.delete(tcp)));
    const abandon = () => tcp.connecting && tcp.destroy(new Error("the request was abandoned"));
    options.abandoned.addEventListener("abort", abandon, { once: true });
    // Not earlier, because TLS would stay with the first address of a name that has several.
    tcp.once("connect", () => {
      try {
        const secure = encrypt({ ...options, socket: tcp });
        carriers.set(secure, tcp);
        expectHandshake(secure);
        done(null, secure);
      } catch (error) {
        tcp.destroy(error as Error);
      }
    });
  };
  return Object.assign(agent, { createConnection });
}

/** A client's connections. Those that are idle do not keep the process alive. */
export class Pool {
  readonly #plain = new http.Agent({ keepAlive: true });
  readonly #underTls = new Set<net.Socket>();
  readonly #secure = secureAgent(this.#underTls);

  request(endpoint: Endpoint, tls: Credential["tls"], { method, path, headers }: Message, abandoned: AbortSignal): http.ClientRequest {
    const options = { ...endpoint.address, method, path, headers, abandoned };
    // The agent keeps the connections of different certificates apart.
    return endpoint.tls ? https.request({ ...options, ...tls, agent: this.#secure }) : http.request({ ...options, agent: this.#plain });
  }

  async close(): Promise<void> {
    const agents = [this.#plain, this.#secure];
    const sockets = agents.flatMap((agent) => [...Object.values(agent.sockets), ...Object.values(agent.freeSockets)]).flat();
    const all = [...sockets, ...this.#underTls];
    const closed = all.map((socket) => socket && new Promise<void>((resolve) => socket.once("close", () => resolve())));
    sockets.forEach((socket) => socket?.destroy());
    await Promise.all(closed);
  }
}

/** Its methods throw a plain Error if the connection breaks, the time is up or the call is aborted. The owner must close it. */
export class Exchange {
  readonly startedAt = now();
  /** May the node have received the request? */
  sent = false;
  status = 0;
  body: Buffer = Buffer.from([]);
  readonly #request: http.ClientRequest;
  readonly #overTcp: boolean;
  readonly #abandoned = new AbortController();
  readonly #unlisten: () => void;
  #headers: http.IncomingMessage["headers"] = {};
  #chunks: AsyncIterator<Buffer> | undefined;
  #failure: Error | undefined;
  #interrupt: ((failure: Error) => void) | undefined;

  constructor(pool: Pool, endpoint: Endpoint, tls: Credential["tls"], message: Message, call: Call) {
    const request = this.#request = pool.request(endpoint, tls, message, this.#abandoned.signal);
    this.#overTcp = "port" in endpoint.address;
    this.#unlisten = call.onAbort(() => this.#fail(new Error("the request was abandoned")));
    request.on("error", (error) => this.#fail(error));
    request.once("socket", (socket) => {
      if (request.reusedSocket) this.sent = true;
      else socket.once(endpoint.tls ? "secureConnect" : "connect", () => (this.sent = true));
    });
  }

  /** Did the node's certificate fail verification? */
  get untrusted(): boolean {
    return Boolean((this.#request.socket as { authorizationError?: unknown } | null)?.authorizationError);
  }

  header(name: string): string | undefined {
    return this.#headers[name]?.toString();
  }

  /** Sends the request, and waits for the status and the headers. */
  async start(body: Buffer | undefined, deadline: number): Promise<void> {
    const response = await this.#within(deadline, new Promise<http.IncomingMessage>((resolve) => {
      this.#request.once("response", resolve).end(body);
    }));
    this.status = response.statusCode ?? 0;
    this.#headers = response.headers;
    this.#chunks = response[Symbol.asyncIterator]();
  }

  async readBody(deadline: number): Promise<void> {
    const chunks: Buffer[] = [];
    for (let chunk; (chunk = await this.#read(deadline));) chunks.push(chunk);
    this.body = Buffer.concat(chunks);
  }

  /** Silence counts only while the reader waits. A slow reader holds the node back, and uses no memory here. */
  async *lines(silence: number): AsyncGenerator<string> {
    let pieces: Uint8Array[] = [];
    for (let chunk; (chunk = await this.#read(now() + silence));) {
      let start = 0;
      for (let end; (end = chunk.indexOf(NEWLINE, start)) !== -1; start = end + 1) {
        yield Buffer.concat([...pieces, chunk.subarray(start, end)]).toString();
        pieces = [];
      }
      pieces.push(chunk.subarray(start));
    }
  }

  /** The connection stays in the pool if the response was read to its end. */
  close(): void {
    this.#unlisten();
    if (this.#chunks || this.status === 0) this.#abandon();
  }

  async #read(deadline: number): Promise<Buffer | undefined> {
    const next = this.#chunks && await this.#within(deadline, this.#chunks.next());
    if (next && !next.done) return next.value;
    this.#chunks = undefined;
    return undefined;
  }

  #within<T>(deadline: number, pending: Promise<T>): Promise<T> {
    const cancel = alarm(deadline, () => this.#fail(new Error(this.sent ? "no response in time" : "no connection in time")));
    return new Promise<T>((resolve, reject) => {
      this.#interrupt = reject;
      if (this.#failure) reject(this.#failure);
      pending.then(resolve, reject);
    }).finally(cancel);
  }

  #fail(failure: Error): void {
    this.#failure ??= failure;
    this.#interrupt?.(failure);
    this.#unlisten();
    this.#abandon();
  }

  /** Only a reset cancels a request. After a FIN, a paused node would apply it even when its idempotency key has expired. */
  #abandon(): void {
    if (this.#abandoned.signal.aborted) return;
    this.#abandoned.abort();
    const { socket, destroyed } = this.#request;
    // A finished request counts as destroyed, and its socket may serve another. A reset fails on a socket that is shutting down.
    const waits = this.sent && this.status === 0 && !destroyed && socket?.writable;
    // The reset ends the request too. To destroy that as well would close its TLS socket at once, and Node.js may free its parser twice.
    if (waits && this.#overTcp) (carriers.get(socket) ?? socket).resetAndDestroy();
    else this.#request.destroy();
  }
}
