// Turns the API's records into entries, changes and leaders.

import { Buffer } from "node:buffer";
import { toText } from "./bytes.ts";
import type { Exchange } from "./http.ts";
import type { Byline, Change, Entry, Leader } from "./types.ts";

/** A key, a deletion or a lock, as JSON. Bytes that are not UTF-8 come as base64, and 64-bit numbers as strings. */
export interface WireRecord {
  key?: string;
  key64?: string;
  value?: string;
  value64?: string;
  modify?: number;
  create?: number;
  version?: number;
  lease?: string;
  flags?: string;
  content_type?: string;
  time?: string | null;
  by?: string | null;
  by_issuer?: string | null;
  token?: number;
}

/** A cluster keeps its revisions below 2^53. One that did not would get conditions and fences with rounded numbers. */
export function exact(value: number | undefined): number {
  if (!Number.isSafeInteger(value)) throw new RangeError(`the cluster sent about ${value}, where JavaScript needs an integer below 2^53`);
  return value as number;
}

export const bytesOf = (text = "", base64?: string): Buffer => (base64 === undefined ? Buffer.from(text) : Buffer.from(base64, "base64"));

const keyOf = ({ key, key64 }: WireRecord): string => key ?? toText(bytesOf(key, key64));

function bylineOf({ time, by, by_issuer }: WireRecord): Byline {
  return { time: time ? new Date(time) : undefined, by: by ?? undefined, byIssuer: by_issuer ?? undefined };
}

/** Most readers want either the bytes or the text, so the text is made on demand. */
function withText<T extends { value: Buffer }>(fields: T): T & { text: string } {
  return Object.defineProperty(fields, "text", { get: readText, enumerable: true }) as T & { text: string };
}

function readText(this: { value: Buffer }): string {
  return this.value.toString();
}

export function entryOf(record: WireRecord, value = bytesOf(record.value, record.value64)): Entry {
  return withText({
    key: keyOf(record),
    value,
    revision: exact(record.modify),
    createRevision: exact(record.create),
    version: exact(record.version),
    lease: record.lease === undefined ? undefined : BigInt(record.lease),
    flags: BigInt(record.flags ?? 0),
    contentType: record.content_type,
    ...bylineOf(record),
  });
}

/** The response to a GET of one key has the value as its body, and the rest as headers. */
export function entryOfResponse(key: Buffer, exchange: Exchange): Entry {
  const header = (name: string) => exchange.header(`holdfast-${name}`);
  const author = (name: string) => {
    const encoded = header(name);
    return encoded && decodeURIComponent(encoded);
  };
  const type = exchange.header("content-type");
  return entryOf({
    key: toText(key),
    // A proxy that compresses the response makes the tag weak.
    modify: Number(exchange.header("etag")?.replace(/\D/g, "")),
    create: Number(header("create-revision")),
    version: Number(header("version")),
    lease: header("lease"),
    flags: header("flags"),
    content_type: type === "application/octet-stream" ? undefined : type,
    time: header("time"),
    by: author("by"),
    by_issuer: author("by-issuer"),
  }, exchange.body);
}

export function changeOf(record: WireRecord, revision: number | undefined, deleted: boolean): Change {
  return { key: keyOf(record), revision: exact(revision), entry: deleted ? undefined : entryOf(record), ...bylineOf(record) };
}

export function leaderOf({ token, value, value64 }: WireRecord): Leader | undefined {
  return token ? withText({ token: exact(token), value: bytesOf(value, value64) }) : undefined;
}
