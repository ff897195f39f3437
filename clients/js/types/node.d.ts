// The part of Node.js that the library uses. Debian 12 has @types/node only inside its own build of Node.js, and the library must build
// without a network beside any other. This file is not shipped; js_types_test.py also compiles the sources against @types/node.

interface SymbolConstructor {
  readonly asyncDispose: unique symbol;
}

interface AbortSignal {
  readonly aborted: boolean;
  readonly reason: unknown;
  addEventListener(type: "abort", listener: () => void, options: { once: boolean }): void;
}

declare class AbortController {
  readonly signal: AbortSignal;
  abort(reason?: unknown): void;
}

declare const performance: { now(): number };
declare const process: { env: Record<string, string | undefined> };
declare function setTimeout(callback: () => void, ms: number): object;
declare function clearTimeout(timer: object | undefined): void;

declare module "node:buffer" {
  type Encoding = "utf8" | "latin1" | "base64";
  function isUtf8(bytes: Uint8Array): boolean;
  interface Buffer extends Uint8Array {
    toString(encoding?: Encoding): string;
    equals(other: Uint8Array): boolean;
  }
  const Buffer: {
    from(text: string, encoding?: Encoding): Buffer;
    from(bytes: Uint8Array | readonly number[]): Buffer;
    concat(parts: readonly Uint8Array[]): Buffer;
  };
}

declare module "node:crypto" {
  function randomUUID(): string;
}

declare module "node:fs" {
  import { Buffer } from "node:buffer";
  function existsSync(path: string): boolean;
  function readFileSync(path: string): Buffer;
  function realpathSync(path: string): string;
  function statSync(path: string): { isFile(): boolean; isDirectory(): boolean };
}

declare module "node:os" {
  function uptime(): number;
}

declare module "node:path" {
  function dirname(path: string): string;
  function join(...parts: string[]): string;
  function resolve(path: string): string;
}

declare module "node:util" {
  const types: { isUint8Array(value: unknown): value is Uint8Array };
}

declare module "node:tls" {
  function createSecureContext(options: { ca?: string; cert?: string; key?: string }): object;
}

declare module "node:net" {
  interface Socket {
    readonly connecting: boolean;
    readonly writable: boolean;
    once(event: "close" | "connect" | "secureConnect", listener: () => void): this;
    once(event: "error", listener: (error: Error) => void): this;
    destroy(error?: Error): this;
    resetAndDestroy(): this;
  }
  interface TcpNetConnectOpts {
    host?: string;
    port: number;
  }
  function connect(options: TcpNetConnectOpts): Socket;
}

declare module "node:http" {
  import { Buffer } from "node:buffer";
  import { Socket } from "node:net";
  class Agent {
    constructor(options: { keepAlive: boolean });
    readonly sockets: Record<string, Socket[] | undefined>;
    readonly freeSockets: Record<string, Socket[] | undefined>;
  }
  interface IncomingMessage extends AsyncIterable<Buffer> {
    readonly statusCode?: number;
    readonly headers: Record<string, string | string[] | undefined>;
  }
  interface ClientRequest {
    readonly destroyed: boolean;
    readonly reusedSocket: boolean;
    readonly socket: Socket | null;
    on(event: "error", listener: (error: Error) => void): this;
    once(event: "socket", listener: (socket: Socket) => void): this;
    once(event: "response", listener: (response: IncomingMessage) => void): this;
    end(body?: Uint8Array): this;
    destroy(): this;
  }
  interface RequestOptions {
    agent: Agent;
    host?: string;
    port?: number;
    socketPath?: string;
    method: string;
    path: string;
    headers: Record<string, string>;
  }
  function request(options: RequestOptions): ClientRequest;
}

declare module "node:https" {
  import * as http from "node:http";
  class Agent extends http.Agent {}
  function request(options: http.RequestOptions & { ca?: string; cert?: string; key?: string }): http.ClientRequest;
}
