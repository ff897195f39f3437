// A key's versions, the newest first, and what the chosen one has changed.

import { keyAddress, replaceAddress } from "./address.js";
import { at, call } from "./api.js";
import { byline } from "./byline.js";
import { difference } from "./diff.js";
import { actions, badge, button, fill, h, loading, note, notice, withArrows } from "./dom.js";
import { askToRestore } from "./key_restore.js";
import { exists, readVersion } from "./record.js";
import { valueViewer } from "./value.js";

const PAGE_VERSIONS = 50;
const BOOKMARK_VERSIONS = 1000; // how far the version of an address is looked for

// Returns null for a revision that is no longer kept.
const readIfKept = (key, revision) => readVersion(key, revision).catch((error) => (error.code === "compacted" ? null : Promise.reject(error)));

function kind(version, present) {
  if (version.deleted) return badge("deleted", "bad");
  if (version.revision === present.modify) return badge("current", "accent");
  return version.version === 1 && badge("created", "good");
}

// A version is read at `until`, the last revision at which it held. The revision that made it may be below the floor.
async function describe(version, present) {
  const { key } = present;
  const [record, before] = await Promise.all([readVersion(key, version.until), readIfKept(key, version.revision - 1)]);
  const undoes = version.deleted || version.revision === present.modify, wanted = undoes ? before : record;
  const restore = wanted && exists(wanted) && button(undoes ? "Restore previous version" : "Restore this version", () => askToRestore(wanted));
  const body = h("div.stack"), views = {
    "Changes": () => difference(before, record),
    "Whole value": () => valueViewer(record),
  };
  const tabs = before && exists(record) ? Object.keys(views).map((name) => button(name, () => choose(name))) : [];

  function choose(name) {
    for (const tab of tabs) tab.ariaPressed = tab.textContent === name;
    fill(body, views[name]());
  }

  if (before || exists(record)) choose(before ? "Changes" : "Whole value");
  return [
    h("div.bar", h("div", h("h2", `Revision ${version.revision} `, kind(version, present)), note(byline(version))), actions(restore)),
    before ? h("div.tabs", { role: "group", ariaLabel: "Show" }, tabs) : note("The previous value is no longer retained."),
    body,
  ];
}

export async function keyHistory(signal, present, revision) {
  const list = h("ol.rows"), end = h("div"), detail = h("div.version");
  let next, until, first;

  function choose(version, row) {
    for (const other of list.querySelectorAll("a")) other.ariaCurrent = other === row ? "true" : null;
    fill(detail, loading(describe(version, present)));
  }

  function addRow(version) {
    const href = keyAddress(present.key, { tab: "history", revision: version.revision });
    const row = h("a", { href }, h("span", h("b", `Revision ${version.revision}`), h("span.note", byline(version))), kind(version, present));
    row.onclick = (event) => {
      if (event.ctrlKey || event.metaKey || event.shiftKey) return;
      event.preventDefault();
      replaceAddress(href);
      choose(version, row);
    };
    list.append(h("li", row));
    if (!first || `${version.revision}` === revision) first = [version, row];
  }

  async function loadPage() {
    const page = await call("GET", at("v1/history", present.key), { query: { keys: 1, limit: PAGE_VERSIONS, before: next } });
    until ??= page.revision;
    for (const version of page.versions) {
      addRow({ ...version, until });
      until = version.revision - 1;
    }
    next = page.next;
    fill(end, next ? button("Older versions", loadOlder) : note("No older history is retained."));
  }

  async function loadOlder() {
    const rows = list.children.length;
    fill(end);
    await loadPage().catch((error) => fill(end, notice("bad", error.message), button("Older versions", loadOlder)));
    list.children[rows]?.firstChild.focus();
  }

  do await loadPage();
  while (next && !signal.aborted && (!first || until >= Number(revision)) && list.children.length < BOOKMARK_VERSIONS);
  if (!first) return h("p.empty", "This key does not appear in the retained history.");
  choose(...first);
  requestAnimationFrame(() => first[1].scrollIntoView({ block: "nearest", inline: "nearest" }));
  return [
    revision && `${first[0].revision}` !== revision && notice("warn", `Revision ${revision} is not among these versions. This is the newest one.`),
    h("div.history", withArrows(h("div.versions", list, end)), detail),
  ];
}
