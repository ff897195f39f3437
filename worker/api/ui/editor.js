// Edits a value as text or hex, and formats and checks JSON. This is the only module that knows CodeMirror.

import { fromHex, toHex, utf8 } from "./bytes.js";
import { actions, button, fill, h, select } from "./dom.js";
import { size } from "./format.js";
import { indent } from "./json.js";
import { findMistake, looksLikeJson } from "./json_check.js";
import { plainText } from "./value.js";

const TYPING_MS = 200;
// These are drawn as a mark: they are invisible, or would make text read otherwise than it is stored. CodeMirror's own list lacks
// most of those that change the direction. It drops the flags of the pattern, so this cannot use \p{Bidi_Control}.
const MARKED = /[^\t -~\u00a0-\uffff]|[\u00ad\u061c\u200b\u200e\u200f\u2028-\u202e\u2060-\u206f\ufeff\ufff9-\ufffc]/;

// It is most of the page's size, so it is fetched when somebody first edits.
async function loadCodeMirror() {
  try {
    await import("./lib/codemirror.js");
    await import("./lib/codemirror-javascript.js");
  } catch {
    throw new Error("The editor could not be fetched from the node. Reload the page.");
  }
  return window.CodeMirror;
}

export const placeOf = ({ line, column, message }) => `Line ${line}, column ${column}: ${message}.`;

// `state` is { text, hex, newline }, as from stateOf(). Throws if hex is malformed.
export const bytesOfState = ({ text, hex, newline }) => (hex ? fromHex(text) : utf8(text.replaceAll("\n", newline)));

export function stateOf(bytes, hex = false) {
  const plain = hex ? null : plainText(bytes);
  return plain ? { ...plain, hex: false } : { text: toHex(bytes), hex: true };
}

// Returns { element, start, state, mistake, check }. Call start() once the element is in the document.
// wantsJson() says that the value should be JSON, whatever it looks like.
export async function valueEditor(initial, wantsJson) {
  const CodeMirror = await loadCodeMirror();
  const frame = h("div.frame"), status = h("p.status", { role: "status" });
  const mode = Object.assign(select(["Text", "Hex"]), { ariaLabel: "Edit as", onchange: switchMode });
  const formatter = button("Format JSON", format);
  let { hex, newline } = initial, editor, unmark, typing;

  const state = () => ({ text: editor.getValue(), hex, newline });
  const isJson = (text) => !hex && (wantsJson() || looksLikeJson(text));
  const mistake = (text = editor.getValue()) => (isJson(text) ? findMistake(text) : null);
  const positionOf = ({ line, column }) => ({ line: line - 1, ch: column - 1 });

  function say(tone, ...text) {
    status.className = `status ${tone}`;
    fill(status, text);
  }

  function jumpTo(found) {
    editor.focus();
    editor.setCursor(positionOf(found));
  }

  function point(found) {
    const from = positionOf(found), line = editor.addLineClass(from.line, "wrap", "mistake");
    const mark = editor.markText(from, { ...from, ch: from.ch + 1 }, { className: "mistake" });
    unmark = () => [mark.clear(), editor.removeLineClass(line, "wrap", "mistake")];
    say("bad", h("strong", "Broken JSON. "), placeOf(found), " ", button("Go there", () => jumpTo(found), "link"));
  }

  function check() {
    clearTimeout(typing);
    unmark?.();
    unmark = null;
    const text = editor.getValue(), json = isJson(text), found = text && mistake(text), syntax = json ? "application/json" : null;
    if (editor.getOption("mode") !== syntax) editor.setOption("mode", syntax);
    mode.value = hex ? "Hex" : "Text";
    formatter.disabled = hex;
    try {
      const length = size(bytesOfState(state()).length);
      if (found) point(found);
      else if (json && text) say("good", h("strong", "Valid JSON"), ` · ${length}`);
      else say("plain", length, newline === "\r\n" && " · lines end with CR LF");
    } catch (error) {
      say("bad", error.message);
    }
  }

  function format() {
    const text = editor.getValue(), found = findMistake(text);
    check();
    if (found) {
      unmark?.();
      point(found);
      jumpTo(found);
      return;
    }
    editor.setValue(indent(text) + (text.endsWith("\n") ? "\n" : ""));
    editor.focus();
  }

  function switchMode() {
    const wanted = mode.value === "Hex";
    mode.value = hex ? "Hex" : "Text";
    try {
      const next = stateOf(bytesOfState(state()), wanted);
      if (next.hex !== wanted) throw new Error("These bytes are no plain text, so they are edited as hex.");
      ({ hex, newline } = next);
      editor.setValue(next.text);
      editor.clearHistory(); // undoing would leave hex to be saved as text
      check();
    } catch (error) {
      say("bad", error.message);
    }
  }

  function start(onchange) {
    editor = CodeMirror(frame, {
      value: initial.text, mode: null, theme: "holdfast", lineNumbers: true, lineWrapping: true, screenReaderLabel: "Value",
      specialChars: MARKED,
      dragDrop: false, extraKeys: { "Tab": false, "Shift-Tab": false }, // Tab leaves the editor, as it leaves any field
    });
    editor.on("changes", () => {
      clearTimeout(typing);
      typing = setTimeout(check, TYPING_MS);
      onchange();
    });
    check();
    editor.focus();
  }

  return { element: h("div.editor", h("div.bar", h("b", "Value"), actions(formatter, mode)), frame, status), start, state, mistake, check };
}
