// The deleted keys below a folder, the latest first. A watch that begins in the past finds them.

import { folderAddress, folderOf, within } from "./address.js";
import { call, watch } from "./api.js";
import { authorship, bylineOf } from "./byline.js";
import { base64, spelled } from "./bytes.js";
import { actions, button, fill, h, link, note, notice } from "./dom.js";
import { count, moment } from "./format.js";
import { deletedRow, matcher, rowList } from "./key_list.js";

const ROWS_MAX = 200;
const FIRST_REVISIONS = 100_000;
const FURTHER = 10; // each further look reaches this many times as far

// Returns the last deletions of names that pass test(), as a Map from key to revision and byline, oldest first. `more`: there were others.
async function readDeletions(prefix, since, present, test, signal) {
  const found = new Map();
  let more = false;
  for await (const events of watch({ prefix, since: `${since}`, only: "delete", progress: "100ms" }, signal, () => {})) {
    for (const event of events) {
      if (event.error) throw Object.assign(new Error(`The search has ended early: ${event.error}.`), { code: event.type, oldest: event.oldest });
      const key = event.type === "delete" && spelled(event, "key");
      if (key && test(key)) {
        found.delete(key);
        found.set(key, { revision: event.revision, ...bylineOf(event) });
        if (found.size > ROWS_MAX) more = found.delete(found.keys().next().value);
      }
      if ((event.type === "progress" || event.last) && event.revision >= present) return { found, more };
    }
  }
  throw new Error("The node has ended the search early. Try again.");
}

// Looks at the last `revisions`. `whole`: that was all that the node keeps.
async function lookBack(prefix, revisions, test, signal) {
  const present = (await call("GET", "v1/kv", { query: { prefix, keys: 1, limit: 1 } })).revision;
  let since = Math.max(0, present - revisions), whole = since === 0;
  // The floor may rise again between the refusal and the next request.
  for (let tries = 3; ; tries--) {
    try {
      return { ...(await readDeletions(prefix, since, present, test, signal)), whole };
    } catch (error) {
      if (error.code !== "compacted" || !(error.oldest > since) || tries === 0) throw error;
      since = error.oldest;
      whole = true;
    }
  }
}

async function stillAbsent(keys) {
  if (keys.length === 0) return keys;
  const then = keys.map((key) => ({ list: { prefix64: base64(key), limit: 1, keys: true } }));
  const { results } = await call("POST", "v1/txn", { json: { then }, reads: true });
  return keys.filter((key, i) => spelled(results[i].keys[0] ?? {}, "key") !== key);
}

// For events without a time. `places` maps a revision to the elements that shall show it. Where that is unknown, they keep showing the number.
async function showTimes(places, signal) {
  for (const [revision, elements] of places) {
    const { time } = await call("GET", "v1/revision", { query: { revision } }).catch(() => ({}));
    if (!time || signal.aborted) return;
    for (const element of elements) fill(element, `deleted ${moment(time)}`);
  }
}

export function deletedKeys(signal, prefix, text, shown) {
  const { test, marked } = matcher(text), folder = folderOf(prefix), place = h("div.stack");

  async function look(revisions) {
    const { found, more, whole } = await lookBack(prefix, revisions, test, signal);
    const keys = await stillAbsent([...found.keys()].reverse()), places = new Map();
    const rows = keys.map((key) => {
      const deletion = found.get(key), { revision, time } = deletion, who = authorship(deletion);
      const when = h("span", time ? `deleted ${moment(time)}` : `deleted at revision ${revision}`);
      if (!time) places.set(revision, [...(places.get(revision) ?? []), when]);
      return deletedRow(key, marked(within(folder, key) || key), [when, who && [" · ", who]]);
    });
    const reach = whole ? "in the history that this node keeps" : `in the last ${count(revisions, "revision")}`;
    const summary = more ? `The last ${count(ROWS_MAX, "deletion")}, excluding keys that were recreated. Search by name to find earlier ones.`
      : `${count(keys.length, "deleted key")} ${reach}`;
    showTimes(places, signal);
    return [
      h("div.bar", note(summary), actions(!whole && !more && button("Look further back", () => start(revisions * FURTHER)))),
      rowList(rows),
      keys.length > 1 && note("Open a key to restore it. To restore many at once, ", link(folderAddress(prefix, { tab: "history" }), "revert the folder"), "."),
    ];
  }

  async function start(revisions) {
    fill(place, h("p.empty.late", "Looking for deleted keys…"));
    fill(place, await look(revisions).catch((error) => notice("bad", error.message)));
    shown();
  }

  start(FIRST_REVISIONS);
  return place;
}
