// Finds how the keys of a prefix differ from an earlier revision, and puts them back. ctl/data/revert_plan.c does that without limits.
//
// A change is { was, is, skipped, overwriter }, with two records (record.js). `overwriter` says who else has changed a skipped key.

import { call } from "./api.js";
import { base64, equal, spelled, toBase64 } from "./bytes.js";
import { count, size } from "./format.js";
import { exists, recordOf, writes } from "./record.js";

// The tab holds the whole plan.
const LISTED_KEYS_MAX = 250_000;
const CHANGED_KEYS_MAX = 10_000;
const VALUE_BYTES_MAX = 64 * 2 ** 20;
// A node's default limits for a transaction, with room for base64.
const TRANSACTION_KEYS = 1000;
const TRANSACTION_BYTES = 2 * 2 ** 20;
const STEP_BYTES = 100;

const tooMuch = (what) => new Error(`This folder has over ${what}, which is too much for the browser. Use holdfastctl revert --prefix.`);

// Returns the revision that was listed, and a Map from each key to the revision of its last change.
async function listKeys(prefix, revision, report) {
  const keys = new Map();
  let after;
  do {
    const page = await call("GET", "v1/kv", { query: { prefix, revision, after, keys: 1 } });
    for (const record of page.keys) keys.set(spelled(record, "key"), record.modify);
    if (keys.size > LISTED_KEYS_MAX) throw tooMuch(count(LISTED_KEYS_MAX, "key"));
    report(keys.size);
    ({ revision } = page);
    after = spelled(page, "next");
  } while (after);
  return { revision, keys };
}

// Calls send() with consecutive slices of `items`. Nothing tells beforehand what a node takes, so a refused slice is halved.
async function inSlices(items, most, send) {
  for (let done = 0; done < items.length; ) {
    const slice = items.slice(done, done + most);
    try {
      await send(slice);
      done += slice.length;
    } catch (error) {
      if (error.status !== 413 || slice.length === 1) throw error;
      most = Math.ceil(slice.length / 2);
    }
  }
}

function alike(a, b) {
  if (!exists(a) || !exists(b)) return exists(a) === exists(b);
  return equal(a.bytes, b.bytes) && ["type", "flags", "lease", "expires"].every((name) => a[name] === b[name]);
}

// A lease may have ended, or be a session's lock. Only a person can judge that, key by key.
const changesLife = (was, is) => Boolean(was.expires) || was.lease !== is.lease;

export function requireFewChanges(keys) {
  if (keys > CHANGED_KEYS_MAX) throw tooMuch(count(CHANGED_KEYS_MAX, "changed key"));
}

// Returns the changes that lead from revision `from` back to the revision `before` of each suspect, which is { key, before, overwriter }.
export async function compareVersions(suspects, from, report) {
  const changes = [];
  let bytes = 0;
  await inSlices(suspects, TRANSACTION_KEYS / 2, async (slice) => {
    const then = slice.flatMap(({ key, before }) => [before, from].map((revision) => ({ get: { key64: base64(key), revision } })));
    const { results } = await call("POST", "v1/txn", { json: { then }, reads: true });
    for (const [i, { key, overwriter }] of slice.entries()) {
      const was = recordOf(key, results[2 * i]), is = recordOf(key, results[2 * i + 1]);
      bytes += (was.bytes?.length ?? 0) + (is.bytes?.length ?? 0);
      if (!alike(was, is)) changes.push({ was, is, overwriter, skipped: Boolean(overwriter) || changesLife(was, is) });
    }
    if (bytes > VALUE_BYTES_MAX) throw tooMuch(`${size(VALUE_BYTES_MAX)} of changed values`);
    report(changes.length);
  });
  return changes;
}

// Finds the changes that lead back to revision `to`. Calls report() with a number of keys as it goes on; that may throw.
export async function planRevert(prefix, to, report) {
  const present = await listKeys(prefix, undefined, report), past = await listKeys(prefix, to, report);
  const suspects = [...new Set([...past.keys.keys(), ...present.keys.keys()])].filter((key) => past.keys.get(key) !== present.keys.get(key)).sort();
  requireFewChanges(suspects.length);
  return { changes: await compareVersions(suspects.map((key) => ({ key, before: to })), present.revision, report) };
}

// Splits changes into the parts that each fit a transaction.
export function transactionsOf(changes) {
  const parts = [];
  let bytes = 0;
  for (const change of changes) {
    const more = 2 * change.was.key.length + (change.was.bytes?.length ?? 0) + STEP_BYTES;
    if (parts.length === 0 || parts.at(-1).length === TRANSACTION_KEYS || bytes + more > TRANSACTION_BYTES) {
      parts.push([]);
      bytes = 0;
    }
    parts.at(-1).push(change);
    bytes += more;
  }
  return parts;
}

// A transaction takes only a content type of printable ASCII.
export const keepsType = ({ type }) => /^[ -~]*$/.test(type ?? "");

function stepOf({ was }) {
  const key64 = base64(was.key), { flags, lease } = was;
  if (!exists(was)) return { delete: { key64 } };
  return { put: { key64, value64: toBase64(was.bytes), content_type: (keepsType(was) && was.type) || undefined, flags, lease } };
}

// Writes the changes that are not `done` yet, and marks them so. Throws if a key is no longer as the plan has seen it.
export async function carryOut(changes) {
  try {
    for (const part of transactionsOf(changes.filter(({ done }) => !done))) {
      await inSlices(part, part.length, async (slice) => {
        const conditions = slice.map(({ is }) => ({ key64: base64(is.key), modify: { "=": is.modify ?? 0 } }));
        const { succeeded } = await call("POST", "v1/txn", { json: { if: conditions, then: slice.map(stepOf) } });
        if (!succeeded) throw new Error("Somebody has changed one of these keys since this preview was made.");
        for (const change of slice) change.done = true;
      });
    }
  } finally {
    writes.dispatchEvent(new Event("change"));
  }
}
