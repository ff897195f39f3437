// The screen of one key, with its value or its history.

import { SEPARATOR, breadcrumb, keyAddress, replaceView, returnToList } from "./address.js";
import { byline } from "./byline.js";
import { ask } from "./dialog.js";
import { actions, button, facts, fill, h, keyName, link, linkButton, loading, note, subnav, toast } from "./dom.js";
import { size, span } from "./format.js";
import { keyHistory } from "./key_history.js";
import { deleteRecord, exists, readRecord } from "./record.js";
import { valueViewer } from "./value.js";

function remove(record) {
  const act = async () => {
    await deleteRecord(record);
    toast("Deleted");
    replaceView(keyAddress(record.key, { tab: "history" }));
  };
  ask({ title: "Delete this key?", verb: "Delete", danger: true, act }, keyName(record.key),
    note("You can restore it for as long as the cluster keeps its history."));
}

const describe = (record) => [
  h("dl", facts({
    "Size": size(record.bytes.length),
    "Content type": record.type || "–",
    "Version": record.version,
    "Created": `revision ${record.create}`,
    "Changed": [`revision ${record.modify} · `, byline(record.byline)],
    "Flags": record.flags,
    "Lease": record.lease,
    "Expires in": record.deadline && span(Math.max(0, record.deadline - Date.now())),
  })),
  valueViewer(record),
];

const absent = (key) => h("p.empty", "There is no such key. ",
  link(keyAddress(key, { tab: "history" }), "See its history"), " · ", link(keyAddress(key, { tab: "edit" }), "Create it"));

export function keyScreen(signal, key, { tab, revision }) {
  const past = tab === "history", buttons = actions();

  async function load() {
    const record = await readRecord(key);
    if (exists(record)) fill(buttons, linkButton("Edit", keyAddress(key, { tab: "edit" }), "primary"), button("Delete", () => remove(record), "danger"));
    if (past) return keyHistory(signal, record, revision);
    return exists(record) ? describe(record) : absent(key);
  }

  addEventListener("keydown", (event) => {
    if (event.key === "Escape" && !document.querySelector("dialog")) returnToList(key);
  }, { signal });
  const parts = { Value: keyAddress(key), History: keyAddress(key, { tab: "history" }) };
  return [
    h("div.title", key.endsWith(SEPARATOR) ? breadcrumb(key, "The folder’s own key") : breadcrumb(key), buttons),
    h("section.card.panel.detail", h("div.toolbar", subnav(parts, past ? "History" : "Value")), loading(load())),
  ];
}
