// Adds up the pages of /v1/usage, two levels of folders deep, in bounded memory.

import { call } from "./api.js";
import { spelled } from "./bytes.js";
import { passThrough } from "./passage.js";

// How many of the largest subfolders are kept, by their depth.
const KEPT = { 1: 100, 2: 24 };
const LARGEST_KEYS = 10; // as many as a page names

// `folders` maps names to the subfolders that are kept. `rest` has the sums of the others.
const newFolder = (name) => ({ name, keys: 0, bytes: 0, folders: new Map(), rest: { keys: 0, bytes: 0, count: 0 } });

export const largestFirst = (folders) => [...folders].sort((a, b) => b.bytes - a.bytes);

function add(sums, { keys, bytes }) {
  sums.keys += keys;
  sums.bytes += bytes;
}

function dropSmallest(parent, kept) {
  for (const folder of largestFirst(parent.folders.values()).slice(kept)) {
    parent.folders.delete(folder.name);
    add(parent.rest, folder);
    parent.rest.count++;
  }
}

// Folders come in order. So when a new one comes, the sums of its siblings are final, and the small ones can go.
function addFolder(parent, row, kept) {
  const name = spelled(row, "folder");
  if (!parent.folders.has(name)) {
    if (parent.folders.size >= 2 * kept) dropSmallest(parent, kept);
    parent.folders.set(name, newFolder(name));
  }
  add(parent.folders.get(name), row);
  return parent.folders.get(name);
}

// A folder follows its subfolders on a page.
function addPage(root, page, passed) {
  let below = [];
  add(root, page);
  root.largest = largestFirst([...root.largest, ...page.largest.map((row) => ({ name: spelled(row, "key"), bytes: row.bytes }))]).slice(0, LARGEST_KEYS);
  for (const row of page.folders) {
    if (row.depth === passed + 2) below.push(row);
    if (row.depth !== passed + 1) continue;
    const folder = addFolder(root, row, KEPT[1]);
    for (const subfolder of below) addFolder(folder, subfolder, KEPT[2]);
    below = [];
  }
}

// Returns the folder of the prefix, with its `largest` keys, and `partial` if the grants hide keys. Calls onpage(sums so far, all keys)
// while more follow. It gives up after the signal. The folders that it has `passed` through (passage.js) count as no level.
export async function scanUsage(prefix, signal, onpage) {
  const { passed } = await passThrough(prefix), root = { ...newFolder(prefix), largest: [], passed };
  for (let after, total; ; onpage(root, total)) {
    const page = await call("GET", "v1/usage", { query: { prefix, after, depth: passed.length + 2, count: after ? 0 : 1 } });
    signal.throwIfAborted();
    addPage(root, page, passed.length);
    total ??= page.count;
    root.partial ||= page.partial;
    after = spelled(page, "next");
    if (after === null) break;
  }
  dropSmallest(root, KEPT[1]);
  for (const folder of root.folders.values()) dropSmallest(folder, KEPT[2]);
  return root;
}

// The sums of the keys that lie in no subfolder.
export function looseKeys({ keys, bytes, folders, rest }) {
  const loose = { keys, bytes };
  for (const part of [...folders.values(), rest]) add(loose, { keys: -part.keys, bytes: -part.bytes });
  return loose;
}
