// Reads and writes one key. Each write names the revision that its user has seen.
//
// A record is { key, bytes, type, flags, lease, create, modify, version, byline }. That of an absent key is { key }.

import { at, call, request } from "./api.js";
import { bylineOf } from "./byline.js";
import { base64, bytesOf, spelled } from "./bytes.js";

// Sends the event "change" after each write of this page.
export const writes = new EventTarget();

export const exists = (record) => record.modify !== undefined;

// Only a transaction tells the flags, and whether there is a content type at all.
async function get(key, revision) {
  try {
    return (await call("POST", "v1/txn", { json: { then: [{ get: { key64: base64(key), revision } }] }, reads: true })).results[0];
  } catch (error) {
    if (error.code !== "foreign_host") throw error;
    // Under this host name the node takes only GET. So nothing can be saved, and the content type is not missed.
    const { keys } = await call("GET", "v1/kv", { query: { prefix: key, limit: 1, revision } });
    return { ...keys[0], found: keys.length > 0 && base64(spelled(keys[0], "key")) === base64(key) };
  }
}

// The record in the result of a get. In the past, `expires` says that it had a time to live.
export function recordOf(key, result) {
  if (!result.found) return { key };
  const { flags, lease, create, modify, version, expires } = result;
  const type = String.fromCharCode(...(bytesOf(result, "content_type") ?? [])); // a header has one character for each byte
  return { key, bytes: bytesOf(result, "value"), type, flags, lease, create, modify, version, expires, byline: bylineOf(result) };
}

// The key as it was at a revision, or as it is.
export const readVersion = async (key, revision) => recordOf(key, await get(key, revision));

// The key as it is. If it expires, `deadline` says when, by Date.now().
export async function readRecord(key) {
  const path = at("v1/kv", key), record = await readVersion(key);
  if (!exists(record)) return record;
  try {
    const left = (await request("HEAD", path, { query: { ttl: 1 } })).headers.get("Holdfast-TTL");
    return left ? { ...record, deadline: Date.now() + parseInt(left, 10) } : record;
  } catch (error) {
    if (error.status === 404) return { key };
    throw error;
  }
}

// What keeps a record's lease or time to live. A put with neither would make the key permanent.
export function lifeOf({ lease, deadline }) {
  if (lease) return { lease };
  return deadline ? { ttl: `${Math.max(1, Math.ceil((deadline - Date.now()) / 1000))}s` } : {};
}

async function writeIfUnchanged(method, seen, options = {}) {
  const condition = exists(seen) ? { "If-Match": `"${seen.modify}"` } : { "If-None-Match": "*" };
  try {
    await request(method, at("v1/kv", seen.key), { ...options, headers: { ...options.headers, ...condition } });
  } catch (error) {
    if (error.code === "condition") error.message = "Somebody has changed this key since you opened it. Nothing was written.";
    throw error;
  } finally {
    writes.dispatchEvent(new Event("change"));
  }
}

// Both throw an error with the code "condition" if the key is no longer as in the record `seen`.
export const putRecord = (seen, { bytes, type, flags, lease, ttl }) =>
  writeIfUnchanged("PUT", seen, { query: { lease, ttl, flags }, headers: type ? { "Content-Type": type } : {}, body: bytes });
export const deleteRecord = (seen) => writeIfUnchanged("DELETE", seen);
