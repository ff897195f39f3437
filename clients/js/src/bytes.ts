// Converts between strings and bytes without losing any, as Python's "surrogateescape" does.

import { Buffer } from "node:buffer";
import { types } from "node:util";
import type { Bytes } from "./types.ts";

const ESCAPE = 0xdc00;
const LONE_SURROGATE = /(\p{Surrogate})/u;
// In Latin-1: a well-formed UTF-8 sequence of several bytes (RFC 3629), or else a stray byte.
const SEQUENCE = new RegExp([
  "[\xc2-\xdf][\x80-\xbf]",
  "(?:\xe0[\xa0-\xbf]|[\xe1-\xec\xee\xef][\x80-\xbf]|\xed[\x80-\x9f])[\x80-\xbf]",
  "(?:\xf0[\x90-\xbf]|[\xf1-\xf3][\x80-\xbf]|\xf4[\x80-\x8f])[\x80-\xbf]{2}",
  "[\x80-\xff]",
].join("|"), "g");

function escapedByte(surrogate: string, what: string): Buffer {
  const byte = surrogate.charCodeAt(0) - ESCAPE;
  if (byte < 0x80 || byte > 0xff) throw new TypeError(`${what} has a lone surrogate, which UTF-8 cannot encode`);
  return Buffer.from([byte]);
}

/** Always copies, so that every attempt of a write sends the same bytes. */
export function toBytes(data: Bytes, what: string): Buffer {
  if (types.isUint8Array(data)) return Buffer.from(data);
  if (typeof data !== "string") throw new TypeError(`${what} must be a string or a Uint8Array`);
  return Buffer.concat(data.split(LONE_SURROGATE).map((part, i) => (i % 2 === 0 ? Buffer.from(part) : escapedByte(part, what))));
}

export function toKey(data: Bytes, what = "the key"): Buffer {
  const bytes = toBytes(data, what);
  if (bytes.length === 0) throw new TypeError(`${what} is empty`);
  return bytes;
}

export function toText(bytes: Buffer): string {
  return bytes.toString("latin1").replace(SEQUENCE, (found) =>
    (found.length === 1 ? String.fromCharCode(ESCAPE + found.charCodeAt(0)) : Buffer.from(found, "latin1").toString()));
}

/** Also encodes dots and slashes, so that no proxy normalizes them. */
export function percentEncode(bytes: Buffer): string {
  return bytes.toString("latin1").replace(/[^\w~-]/g, (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`);
}
