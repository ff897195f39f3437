// The rows of folders and keys, as the folder, the search and the deleted keys show them.

import { folderAddress, keyAddress } from "./address.js";
import { byline } from "./byline.js";
import { badge, h, keyName } from "./dom.js";

const SVG = "http://www.w3.org/2000/svg";
const OUTLINES = {
  folder: "M1.5 3.5a1 1 0 0 1 1-1h3.3l1.5 1.8h6.2a1 1 0 0 1 1 1v7.2a1 1 0 0 1-1 1h-11a1 1 0 0 1-1-1z",
  key: "M3 2.5a1 1 0 0 1 1-1h5l4 4v8a1 1 0 0 1-1 1h-8a1 1 0 0 1-1-1zM9 1.5v4h4",
};

function icon(name) {
  const svg = document.createElementNS(SVG, "svg"), path = document.createElementNS(SVG, "path");
  svg.setAttribute("viewBox", "0 0 16 16");
  svg.ariaHidden = "true";
  path.setAttribute("d", OUTLINES[name]);
  svg.append(path);
  return svg;
}

function row(kind, href, name, details, key) {
  return h(`li.${kind}`, h("a", { href, key }, icon(kind), keyName(name), h("span.note", details)));
}

export const folderRow = (folder, name) => row("folder", folderAddress(folder), name);
export const keyRow = (key, name, record) =>
  row("key", keyAddress(key), name, [record.lease && badge("lease"), byline(record), h("span.revision", ` · revision ${record.modify}`)], key);
export const deletedRow = (key, name, details) => row("key", keyAddress(key, { tab: "history" }), name, details, key);
export const rowList = (rows) => h("ul.rows", rows);

// Puts the focus on the row of `key`, unless the user has put it somewhere already.
export function focusRow(element, key) {
  if (document.activeElement?.matches("main")) [...element.querySelectorAll("li a")].find((a) => a.key === key)?.focus();
}

// Finds `text` in names, in any case. marked(name) returns the name with each match in a <mark>.
export function matcher(text) {
  const pattern = new RegExp(`(${text.replace(/[\\^$.*+?()[\]{}|/]/g, "\\$&")})`, "iu");
  return {
    test: (name) => pattern.test(name),
    marked: (name) => (text ? name.split(pattern).map((part, i) => (i % 2 ? h("mark", part) : part)) : name),
  };
}
