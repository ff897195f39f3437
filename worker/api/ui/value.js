// Shows a value as text, JSON or hex. Its content type is never obeyed.

import { decode, hexDump, visible } from "./bytes.js";
import { button, fill, h, note } from "./dom.js";
import { size } from "./format.js";
import { indent, tokenize } from "./json.js";

const DUMP_BYTES = 64 * 1024;
const SHOWN_CHARACTERS = 200_000;
const COLOURED_CHARACTERS = 50_000;
const DOWNLOAD_MS = 60_000;

// Returns the value with \n for each end of a line, and the `newline` that it has instead. Returns null if an editor would
// hide or change some of the bytes.
export function plainText(bytes) {
  const stored = decode(bytes);
  if (stored === null) return null;
  const newline = stored.includes("\r\n") && !/(?<!\r)\n/.test(stored) ? "\r\n" : "\n", text = stored.replaceAll(newline, "\n");
  return /(?![\t\n])\p{Cc}/u.test(text) ? null : { text, newline };
}

// With the editor's classes, so that both look the same.
function coloured(json) {
  if (json.length > COLOURED_CHARACTERS) return json;
  return tokenize(json).map((token, i, all) => {
    if (i % 2 === 0 || /^[[\]{},:]/.test(token)) return token;
    return h(token[0] !== '"' ? "span.cm-number" : all[i + 2] === ":" ? "span.cm-property" : "span.cm-string", token);
  });
}

function download({ key, bytes }) {
  const href = URL.createObjectURL(new Blob([bytes], { type: "application/octet-stream" }));
  h("a", { href, download: key.split("/").at(-1) || "value" }).click();
  setTimeout(() => URL.revokeObjectURL(href), DOWNLOAD_MS);
}

export function valueViewer(record) {
  const { bytes } = record, plain = plainText(bytes), text = plain?.text ?? decode(bytes);
  const forms = { Text: text, JSON: text ? indent(text) : null, Hex: hexDump(bytes.subarray(0, DUMP_BYTES)) };
  const shown = h("pre.value", { tabIndex: 0 }), cut = note();
  const tabs = Object.keys(forms).map((name) => Object.assign(button(name, () => choose(name)), { disabled: forms[name] === null }));

  function choose(name) {
    const hex = name === "Hex", part = hex ? forms.Hex : visible(forms[name].slice(0, SHOWN_CHARACTERS));
    const whole = hex ? bytes.length <= DUMP_BYTES : forms[name].length <= SHOWN_CHARACTERS;
    for (const tab of tabs) tab.ariaPressed = tab.textContent === name;
    shown.classList.toggle("hex", hex);
    fill(shown, name === "JSON" ? coloured(part) : part);
    fill(cut, !whole && `This is only the beginning. The editor and the download have all ${size(bytes.length)}.`);
  }

  choose(forms.JSON ? "JSON" : plain ? "Text" : "Hex");
  return [h("div.bar", h("div.tabs", { role: "group", ariaLabel: "Show as" }, tabs), button("Download", () => download(record))), shown, cut];
}
