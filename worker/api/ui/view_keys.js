// The view of keys. Its address says which of its screens is shown (address.js).

import { folderAddress } from "./address.js";
import { spell, unspell } from "./bytes.js";
import { heading, linkButton, notice } from "./dom.js";
import { editorScreen, newKeyScreen } from "./key_edit.js";
import { folderScreen } from "./key_folder.js";
import { keyScreen } from "./key_value.js";

// The key of the screen before this one. A folder puts the focus back on it.
let lastKey = "";

export function keysView(signal, parameters) {
  const given = Object.fromEntries(parameters), cameFrom = lastKey;
  let key, prefix, by;
  try {
    [key, prefix, by] = [given.key, given.prefix, given.by].map((name = "") => spell(unspell(name)));
  } catch (error) {
    return [heading("Keys", linkButton("All keys", folderAddress(""))), notice("bad", `The address has a mistake. ${error.message}`)];
  }
  const author = by ? { by, by_issuer: given.by_issuer || undefined } : null;
  lastKey = key;
  if (key) return given.tab === "edit" ? editorScreen(signal, key) : keyScreen(signal, key, given);
  return given.tab === "new" ? newKeyScreen(signal, prefix) : folderScreen(signal, prefix, { ...given, author }, cameFrom);
}
