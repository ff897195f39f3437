// A folder: its breadcrumb, the search field, and one page of its folders and keys.

import { SEPARATOR, breadcrumb, folderAddress, folderOf, pushAddress, replaceAddress, within } from "./address.js";
import { call } from "./api.js";
import { spelled } from "./bytes.js";
import { actions, fill, form, h, input, link, linkButton, loading, note, subnav, withArrows } from "./dom.js";
import { authorFilter, folderHistory } from "./folder_history.js";
import { count } from "./format.js";
import { deletedKeys } from "./key_deleted.js";
import { focusRow, folderRow, keyRow, rowList } from "./key_list.js";
import { searchResults } from "./key_search.js";
import { foldersOf, passThrough } from "./passage.js";
import { slashHint } from "./slash_hint.js";

const PAGE_ROWS = 200;
const TYPING_MS = 250;

// Maps the address of a page to that of the page before it.
const earlierPages = new Map();

const readPage = (prefix, after) => call("GET", "v1/kv", { query: { prefix, after, keys: 1, count: 1, limit: PAGE_ROWS, separator: SEPARATOR } });

function pager(prefix, after, next) {
  const here = folderAddress(prefix, { after }), there = folderAddress(prefix, { after: next });
  if (next) earlierPages.set(there, here);
  return actions(
    after && (earlierPages.has(here) ? linkButton("Previous", earlierPages.get(here)) : linkButton("First page", folderAddress(prefix))),
    next && linkButton("Next", there));
}

async function listing(prefix, after) {
  const page = await readPage(prefix, after), folder = folderOf(prefix), next = spelled(page, "next");
  const folders = after ? foldersOf(page) : (await passThrough(prefix, page)).folders;
  const rows = [
    ...folders.map((name) => folderRow(name, within(folder, name))),
    // Some programs keep a key that has the name of its folder.
    ...page.keys.map((record) => [spelled(record, "key"), record]).map(([key, record]) => keyRow(key, within(folder, key) || key, record)),
  ];
  return [
    rows.length > 0 ? rowList(rows) : h("p.empty", "No keys here. ", link(folderAddress(prefix, { tab: "deleted" }), "Look for deleted keys")),
    rows.length === 0 && !after && await slashHint(prefix, folderAddress),
    h("div.bar",
      note(page.count > 0 && `${count(page.count, "key")} in all`, page.partial && " · Limited by your permissions"),
      pager(prefix, after, next)),
  ];
}

export function folderScreen(signal, prefix, { tab, after, author, search = "" }, cameFrom) {
  const deleted = tab === "deleted", past = tab === "history", tabs = h("div"), content = h("div");
  const field = input({ type: "search", value: search, ariaLabel: "Search", placeholder: prefix ? "Search this folder" : "Search all keys" });
  let run, typing;

  function show(returning) {
    run?.abort();
    run = new AbortController();
    const until = AbortSignal.any([signal, run.signal]), refocus = () => focusRow(content, returning);
    const parts = {
      Browse: folderAddress(prefix, { search }),
      Deleted: folderAddress(prefix, { tab: "deleted", search }),
      History: folderAddress(prefix, { tab: "history" }),
    };
    fill(tabs, subnav(parts, past ? "History" : deleted ? "Deleted" : "Browse"));
    if (past) fill(content, folderHistory(until, prefix, author));
    else if (deleted) fill(content, deletedKeys(until, prefix, search, refocus));
    else if (search) fill(content, searchResults(until, prefix, search, returning, refocus));
    else fill(content, loading(listing(prefix, after), refocus));
  }

  // A search is one step for the back button, however many letters it takes.
  function find() {
    clearTimeout(typing);
    if (signal.aborted) return;
    const text = field.value.trim(), address = folderAddress(prefix, { tab: deleted && tab, search: text });
    (search || !text ? replaceAddress : pushAddress)(address);
    search = text;
    after = undefined;
    show("");
  }

  field.oninput = () => {
    clearTimeout(typing);
    typing = setTimeout(find, TYPING_MS);
  };
  show(cameFrom);
  return [
    h("div.title", breadcrumb(prefix), linkButton("New key", folderAddress(prefix, { tab: "new" }), "primary")),
    withArrows(h("section.card.panel", h("div.toolbar", tabs, past ? authorFilter(prefix, author) : form("form.search", find, field)), content)),
  ];
}
