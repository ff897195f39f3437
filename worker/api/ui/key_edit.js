// The screen that edits a key or makes a new one. No save overwrites a change that its user has not seen.

import { breadcrumb, folderAddress, folderOf, keyAddress, replaceView, within } from "./address.js";
import { hasToken } from "./api.js";
import { ask } from "./dialog.js";
import { difference } from "./diff.js";
import { actions, button, code, field, fill, form, h, input, loading, note, notice, toast } from "./dom.js";
import { bytesOfState, placeOf, stateOf, valueEditor } from "./editor.js";
import { kubernetesObject } from "./kubernetes.js";
import { exists, lifeOf, putRecord, readRecord } from "./record.js";

// Maps the address of an editor to its unsaved work, so that neither the back button nor a new token loses that.
const drafts = new Map();

addEventListener("beforeunload", (event) => drafts.size > 0 && event.preventDefault());
addEventListener("token", () => hasToken() || drafts.clear());

const JSON_TYPE = /^[^;]*[/+]json\s*(;|$)/i;

function askToOverwrite(theirs, mine, act) {
  if (!exists(theirs)) {
    ask({ title: "Somebody has deleted this key", verb: "Create it again", cancel: "Keep editing", danger: true, act },
      h("p", "It was deleted or has expired since you opened it. Nothing was written."),
      note(mine.ttl ? `The new key would expire after ${mine.ttl}.` : "The new key would be permanent."));
    return;
  }
  ask({ title: "Somebody has changed this key", verb: "Replace their version", cancel: "Keep editing", danger: true, act },
    h("p", `Nothing was written. Your text would change their revision ${theirs.modify} like this:`), difference(theirs, { ...theirs, ...mine }));
}

// `record` is what the user began with; its key is empty while that is still to be chosen. `exit` is where Cancel leads.
async function editing(signal, address, loaded, name, exit) {
  const draft = drafts.get(address), record = draft?.record ?? loaded;
  const begun = draft?.begun ?? {
    ...stateOf(record.bytes ?? new Uint8Array()), name, type: exists(record) ? record.type : "text/plain", ttl: lifeOf(record).ttl ?? "",
  };
  const first = draft?.typed ?? begun;
  const key = input({ value: first.name, required: true }), type = input({ value: first.type, placeholder: "none" });
  const ttl = input({ value: first.ttl, placeholder: "none, or 5m" }), problem = h("div"), saver = h("button.primary", { title: "Ctrl+S" }, "Save");
  const value = await valueEditor(first, () => JSON_TYPE.test(type.value) || /\.json$/i.test(key.value));

  function keepDraft() {
    const typed = { ...value.state(), name: key.value, type: type.value, ttl: ttl.value };
    if (["text", "name", "type", "ttl"].every((part) => typed[part] === begun[part])) drafts.delete(address);
    else drafts.set(address, { record, begun, typed });
  }

  function leave(hash) {
    drafts.delete(address);
    if (!signal.aborted) replaceView(hash);
  }

  // What the user has not touched stays as it is in `base`, the record that is replaced.
  function changesTo(base) {
    const kept = exists(base), life = kept && ttl.value === begun.ttl ? lifeOf(base) : { ttl: ttl.value.trim() };
    if (/[^\t -~\x80-\xFF]/.test(type.value)) throw new Error("Write the content type in ASCII, such as text/plain.");
    return { bytes: bytesOfState(value.state()), type: kept && type.value === begun.type ? base.type : type.value, flags: (kept ? base : record).flags, ...life };
  }

  async function write(base) {
    try {
      await putRecord(base, changesTo(base));
    } catch (error) {
      if (error.code !== "condition") throw error;
      if (!exists(record)) throw new Error("This key exists already. Nothing was written.", { cause: error });
      const theirs = await readRecord(base.key);
      askToOverwrite(theirs, changesTo(theirs), () => write(theirs));
      return;
    }
    toast("Saved");
    leave(keyAddress(base.key));
  }

  async function save() {
    const base = exists(record) ? record : { key: key.value }, mistake = value.mistake();
    fill(problem);
    if (mistake) {
      ask({ title: "Save broken JSON?", verb: "Save anyway", cancel: "Keep editing", danger: true, act: () => write(base) },
        notice("warn", placeOf(mistake)), h("p", "Programs that read this key as JSON will fail."));
      return;
    }
    saver.disabled = true;
    await write(base).catch((error) => fill(problem, notice("bad", error.message)));
    saver.disabled = false;
    problem.scrollIntoView({ block: "nearest" });
  }

  function cancel() {
    if (drafts.has(address)) ask({ title: "Discard your changes?", verb: "Discard", cancel: "Keep editing", danger: true, act: () => leave(exit) });
    else leave(exit);
  }

  const element = form("form.card.editing", save,
    draft && notice("plain", "Your unsaved changes have been restored."),
    !exists(record) && field("Key (/ makes folders, \\xFF is a byte, \\\\ a backslash)", key),
    value.element,
    problem,
    h("div.settings", field("Content type", type), !record.lease && field("Time to live", ttl),
      note(record.lease && ["Keeps lease ", code(record.lease), ". "], record.flags && ["Keeps flags ", code(record.flags), "."]),
      actions(button("Cancel", cancel), saver)));

  key.oninput = type.oninput = ttl.oninput = () => [keepDraft(), value.check()];
  addEventListener("keydown", (event) => {
    if (!(event.ctrlKey || event.metaKey) || !["s", "Enter"].includes(event.key) || document.querySelector("dialog")) return;
    event.preventDefault();
    saver.click();
  }, { signal });

  function start() {
    value.start(keepDraft);
    if (record.key) return;
    key.focus();
    key.setSelectionRange(key.value.length, key.value.length);
  }

  return { element, start };
}

function opened(signal, opening) {
  let start;
  const element = opening.then((editor) => {
    start = editor.start;
    return editor.element;
  });
  return loading(element, () => signal.aborted || start?.());
}

// The editor cannot hide a part of a value, so it opens only on request.
function guarded(title, open) {
  const place = h("div.stack", h("section.card", h("div.bar",
    h("p", h("b", title), " is hidden. Opening the editor reveals it."), button("Show secret", () => fill(place, open())))));
  return place;
}

export function editorScreen(signal, key) {
  const address = keyAddress(key, { tab: "edit" });
  const content = readRecord(key).then((record) => {
    const open = () => opened(signal, editing(signal, address, record, key, keyAddress(key)));
    const object = exists(record) && kubernetesObject(record.bytes);
    return object?.isSecret ? guarded(object.title, open) : open();
  });
  return [h("div.title", breadcrumb(folderOf(key), ["Edit ", code(within(folderOf(key), key) || key)])), loading(content)];
}

export function newKeyScreen(signal, prefix) {
  const opening = editing(signal, folderAddress(prefix, { tab: "new" }), { key: "" }, prefix, folderAddress(prefix));
  return [h("div.title", breadcrumb(prefix, "New key")), opened(signal, opening)];
}
