// Plans to undo what one author has done to the keys of a prefix, by the rules of ctl/data/revert_author.c.

import { call } from "./api.js";
import { authorOf, authorText, isSameAuthor } from "./byline.js";
import { spelled } from "./bytes.js";
import { compareVersions, requireFewChanges } from "./revert_plan.js";

const PAGE_CHANGES = 1000;

/** Yields the changes from `query.before` down to revision `oldest`, each with its spelled key. @param {object} query @param {number} oldest @param {() => void} [onpage] */
async function* changesDownTo(query, oldest, onpage) {
  let page;
  do {
    page = await call("GET", "v1/history", { query: { ...query, ...(page && { before: null, after: page.next }), limit: PAGE_CHANGES } });
    for (const change of page.changes) if (change.revision >= oldest) yield { ...change, key: spelled(change, "key") };
    onpage?.();
  } while (page.next && parseInt(page.next, 10) >= oldest);
  if (!page.next && page.floor >= oldest) throw new Error(`History is retained only from revision ${page.floor} on, so earlier authors are not known.`);
}

/** @param {import("./byline.js").Byline & {deleted?: boolean}} change */
function describeOverwriter(change) {
  if (change.expired) return `${change.deleted ? "it" : "its lease"} has expired since`;
  const author = authorOf(change);
  return `${author ? authorText(author) : "somebody else"} has ${change.deleted ? "deleted" : "written"} it since`;
}

/**
 * Finds the author's last run of consecutive changes of each key. `before` is the revision before that run.
 * The nodes filter the first search, which bounds both the memory and the length of the second.
 * @param {{prefix: string, author: import("./byline.js").Author, to: number, from: number}} span @param {(keys: number) => void} report
 * @returns {Promise<{key: string, before: number, overwriter?: string}[]>}
 */
async function findRuns({ prefix, author, to, from }, report) {
  const runs = new Map(), query = { prefix, before: from + 1 }, onpage = () => report(runs.size);
  let lowest;
  for await (const { key, revision } of changesDownTo({ ...query, ...author }, to + 1, onpage)) {
    requireFewChanges(runs.set(key, { key }).size);
    lowest = revision;
  }
  if (runs.size === 0) return [];
  for await (const change of changesDownTo(query, lowest, onpage)) {
    const run = runs.get(change.key);
    if (!run || run.isOver) continue;
    if (isSameAuthor(authorOf(change), author)) run.before = change.revision - 1;
    else if (run.before) run.isOver = true;
    else run.overwriter ??= describeOverwriter(change);
  }
  const found = [...runs.keys()].sort().map((key) => runs.get(key));
  if (found.some((run) => !run.before)) throw new Error("The history no longer shows who has changed these keys.");
  return found;
}

/**
 * Returns the changes (revert_plan.js) that undo what `author` has done after revision `to`. Await confirm() before writing any of them.
 * @param {string} prefix @param {import("./byline.js").Author} author @param {number} to @param {(keys: number) => void} report may throw
 */
export async function planAuthorRevert(prefix, author, to, report) {
  const from = (await call("GET", "v1/kv", { query: { prefix, keys: 1, limit: 1 } })).revision;
  const changes = await compareVersions(await findRuns({ prefix, author, to, from }, report), from, report);

  // A compare cannot tell that an absent key was created and deleted again.
  async function confirm() {
    const pending = new Set(changes.filter(({ skipped, done }) => !skipped && !done).map(({ is }) => is.key));
    for await (const { key } of changesDownTo({ prefix, only: "delete" }, from + 1))
      if (pending.has(key)) throw new Error(`Somebody has deleted ${key} since this preview was made.`);
  }

  return { changes, confirm };
}
