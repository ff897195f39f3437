// Shows and edits a value as text, JSON or hex. Its content type is never obeyed.

import { decode, fromHex, hexDump, toHex, utf8 } from "./bytes.js";
import { button, field, fill, h, input, note, select } from "./dom.js";
import { size } from "./format.js";
import { indent } from "./json.js";

const DUMP_BYTES = 64 * 1024;

// Returns null if a text field would hide or change some of the bytes. It turns CR into LF, for example.
function plainText(bytes) {
  const text = decode(bytes);
  return text === null || /(?![\t\n])\p{Cc}/u.test(text) ? null : text;
}

export function valueViewer(bytes) {
  const text = decode(bytes);
  const forms = { Text: text, JSON: text ? indent(text) : null, Hex: hexDump(bytes.subarray(0, DUMP_BYTES)) };
  const shown = h("pre", { tabIndex: 0 }), cut = note();
  const tabs = Object.keys(forms).map((name) => Object.assign(button(name, () => choose(name)), { disabled: forms[name] === null }));

  function choose(name) {
    for (const tab of tabs) tab.ariaPressed = tab.textContent === name;
    shown.classList.toggle("hex", name === "Hex");
    fill(shown, forms[name]);
    fill(cut, name === "Hex" && bytes.length > DUMP_BYTES && `These are the first ${size(DUMP_BYTES)}.`);
  }

  choose(forms.JSON ? "JSON" : plainText(bytes) === null ? "Hex" : "Text");
  return [h("div.tabs", { role: "group", ariaLabel: "Show as" }, tabs), shown, cut];
}

// Returns the fields, and read(), which returns their bytes or throws.
export function valueEditor(bytes) {
  const area = input({ rows: 9 }, "textarea"), mode = select(["Text", "Hex"]), problem = note();
  const read = () => (hex ? fromHex(area.value) : utf8(area.value));
  let hex;

  function write(value, asText) {
    const text = asText ? plainText(value) : null;
    hex = text === null;
    area.value = text ?? toHex(value);
    fill(problem, asText && hex && "A text field would change these bytes, so they are edited as hex.");
  }

  const showMode = () => (mode.value = hex ? "Hex" : "Text");
  mode.onchange = () => {
    try {
      write(read(), mode.value === "Text");
    } catch (error) {
      fill(problem, error.message);
    }
    showMode();
  };
  write(bytes, true);
  showMode();
  return { fields: [field("Value", area), field("Edit as", mode), problem], read };
}
