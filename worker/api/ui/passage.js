// Passes through folders that hold nothing but one subfolder, such as the first slash of Kubernetes' /registry/.

import { SEPARATOR } from "./address.js";
import { call } from "./api.js";
import { fromBase64, spell, spelled, utf8 } from "./bytes.js";

const PASSED_MAX = 8;
const PAGE_ROWS = 200;

// The spellings of the folders in a page of a list.
export const foldersOf = (page) => [...(page.folders ?? []).map(utf8), ...(page.folders64 ?? []).map(fromBase64)].map(spell);

// Returns null after a failure: passing through is only a convenience.
const readLevel = (prefix) => call("GET", "v1/kv", { query: { prefix, keys: 1, separator: SEPARATOR, limit: PAGE_ROWS } }).catch(() => null);
const isWhole = (page) => page !== null && spelled(page, "next") === null;

// Returns the `folders` to show for a prefix. A sole subfolder that has no keys of its own is replaced by its subfolders, and is
// then among those `passed`. `page` is the first page of the prefix by folders, if the caller has it.
export async function passThrough(prefix, page) {
  const first = page ?? await readLevel(prefix), passed = [];
  let folders = first ? foldersOf(first) : [];
  while (isWhole(first) && folders.length === 1 && passed.length < PASSED_MAX) {
    const below = await readLevel(folders[0]);
    if (!isWhole(below) || below.keys.length > 0 || foldersOf(below).length === 0) break;
    passed.push(folders[0]);
    folders = foldersOf(below);
  }
  return { folders, passed };
}
