// The revisions that have changed keys below a folder, the newest first. Each can be undone, together with all later ones.
// With an author, only that one's revisions are listed and undone.

import { folderAddress, folderOf, keyAddress, within } from "./address.js";
import { call } from "./api.js";
import { authorText, byline, parseAuthor } from "./byline.js";
import { spelled } from "./bytes.js";
import { whoami } from "./caller.js";
import { actions, badge, button, fill, form, h, input, keyName, link, note, notice } from "./dom.js";
import { askToRevert } from "./folder_revert.js";
import { count } from "./format.js";

const PAGE_REVISIONS = 50;
const LEAST_REVISIONS = 5; // it reads on by itself until it has this many more
const SHOWN_KEYS = 5; // of each revision

const historyAddress = (prefix, author) => folderAddress(prefix, { tab: "history", ...author });

// Returns some revisions, each as { revision, changes, cut }, and the `after` of the next ones. There may be none yet.
async function readRevisions(prefix, author, after) {
  const page = await call("GET", "v1/history", { query: { prefix, ...author, after } });
  const revisions = [...Map.groupBy(page.changes, (change) => change.revision)]
    .map(([revision, changes]) => ({ revision, changes, cut: page.next?.startsWith(`${revision}.`) }));
  // A revision that the page has cut begins the next one, unless it fills a page alone.
  const kept = revisions.filter(({ cut }, i) => i === 0 || !cut).slice(0, PAGE_REVISIONS);
  if (kept.length < revisions.length || kept.at(-1)?.cut) return { revisions: kept, after: kept.at(-1).revision };
  return { revisions: kept, after: page.next };
}

const kindOf = ({ deleted, created }) => (deleted ? badge("deleted", "bad") : created ? badge("created", "good") : badge("changed"));

function revisionEntry(signal, prefix, author, { revision, changes, cut }) {
  const rows = changes.slice(0, SHOWN_KEYS).map((change) => {
    const key = spelled(change, "key");
    return h("li", kindOf(change), link(keyAddress(key, { tab: "history", revision }), keyName(within(folderOf(prefix), key) || key)));
  });
  const hidden = changes.length - rows.length;
  const revert = button(author ? "Revert this author from here" : "Revert to before this", () => askToRevert(signal, { prefix, author, to: revision - 1 }, revert));
  return h("li",
    h("div.bar", h("div", h("b", `Revision ${revision}`), note(byline(changes[0], (other) => historyAddress(prefix, other)))), actions(revert)),
    h("ul.changes", rows),
    hidden > 0 && note(`and ${cut ? "over " : ""}${count(hidden, "more key")}`));
}

// The field is hidden from those who may not see authors.
export function authorFilter(prefix, author) {
  const name = input({ type: "search", value: author ? authorText(author) : "", title: "A principal, or a person as ISSUER\\NAME", ariaLabel: "Author", placeholder: "Filter by author" });
  const apply = () => (location.hash = historyAddress(prefix, parseAuthor(name.value.trim())));
  const element = Object.assign(form("form.search", apply, name, h("button", "Filter")), { hidden: !author });
  whoami().then((caller) => (element.hidden &&= !caller.sees_authors));
  return element;
}

export function folderHistory(signal, prefix, author) {
  const list = h("ol.revisions"), end = h("div"), by = author && authorText(author);
  const nothing = `${by ? `${by} has changed nothing` : "Nothing has changed"} here within the retained history.`;
  let after;

  async function loadOlder() {
    const shown = list.children.length;
    fill(end, h("p.empty.late", "Looking for changes…"));
    try {
      do {
        const page = await readRevisions(prefix, author, after);
        list.append(...page.revisions.map((one) => revisionEntry(signal, prefix, author, one)));
        after = page.after;
        if (after) fill(end, h("p.empty", `Looking for changes before revision ${parseInt(after, 10)}…`));
      } while (after && list.children.length < shown + LEAST_REVISIONS && !signal.aborted);
      if (after) fill(end, button("Older changes", loadOlder));
      else fill(end, list.children.length > 0 ? note("No older history is retained.") : h("p.empty", nothing));
    } catch (error) {
      fill(end, notice("bad", error.message), button("Try again", loadOlder));
    }
  }

  loadOlder();
  return h("div.stack", by && note(`Only the changes of ${by}. `, link(historyAddress(prefix), "Show all authors")), list, end);
}
