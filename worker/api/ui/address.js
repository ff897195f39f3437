// The addresses of folders and keys, and the breadcrumb. All names are spellings (bytes.js).

import { spell, unspell } from "./bytes.js";
import { code, h, link } from "./dom.js";

export const SEPARATOR = "/";

const SLASH = SEPARATOR.charCodeAt(0);

// Slashes stay as they are, so that people can read and change the address.
function address(view, parameters) {
  const query = `${new URLSearchParams(Object.entries(parameters).filter(([, value]) => value))}`;
  return query ? `${view}?${query.replaceAll("%2F", "/")}` : view;
}

export const folderAddress = (prefix, more) => address("#keys", { prefix, ...more });
export const keyAddress = (key, more) => address("#keys", { key, ...more });
export const usageAddress = (prefix) => address("#usage", { prefix });

// Each entry of the browser's history notes the address before it, if it knows that.
history.replaceState(history.state ?? {}, "");
addEventListener("hashchange", (event) => history.state ?? history.replaceState({ before: new URL(event.oldURL).hash }, ""));

// These two change the address for a screen that shows the change by itself.
export const pushAddress = (hash) => history.pushState({ before: location.hash }, "", hash);
export const replaceAddress = (hash) => history.replaceState(history.state, "", hash);

// Shows `hash` in place of the present screen, even if that has the same address. The back button skips the screen that is left.
export function replaceView(hash) {
  if (history.state?.before === hash && location.hash !== hash) {
    history.back(); // or there would be two equal entries, and the back button would seem to do nothing
    return;
  }
  replaceAddress(hash);
  dispatchEvent(new HashChangeEvent("hashchange", { oldURL: location.href }));
}

// The folder that holds a key. That of a folder is the folder itself.
export function folderOf(name) {
  const bytes = unspell(name);
  return spell(bytes.subarray(0, bytes.lastIndexOf(SLASH) + 1));
}

// Goes back to the page or search that has led to a key, or else to its folder.
export function returnToList(key) {
  const before = history.state?.before ?? "";
  if (before.startsWith("#keys") && !/[?&](key=|tab=new)/.test(before)) history.back();
  else location.hash = folderAddress(folderOf(key));
}

// The rest of a name that begins with `folder`.
export const within = (folder, name) => spell(unspell(name).subarray(unspell(folder).length));

// A link to each folder above `name`, and then its last part as the heading. addressOf(folder) says where a link leads.
export function breadcrumb(name, last, { root = "Keys", addressOf = folderAddress } = {}) {
  const bytes = unspell(name), parts = [{ href: addressOf(""), label: root }];
  for (let start = 0, end; start < bytes.length; start = end) {
    end = bytes.indexOf(SLASH, start) + 1 || bytes.length;
    parts.push({ href: addressOf(spell(bytes.subarray(0, end))), label: code(spell(bytes.subarray(start, end))) });
  }
  const heading = last ?? parts.pop().label;
  return h("div.breadcrumb", { role: "navigation", ariaLabel: "Breadcrumb" },
    parts.map(({ href, label }) => [link(href, label), h("span", { ariaHidden: "true" }, "›")]), h("h1", heading));
}
