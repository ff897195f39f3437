// Keys: browse, look, edit, delete. Each write names the revision that its user has seen.

import { at, request } from "./api.js";
import { spelled } from "./bytes.js";
import { ask } from "./dialog.js";
import { actions, button, card, code, facts, field, fill, h, heading, input, note, notice, prefixForm, toast } from "./dom.js";
import { size, span } from "./format.js";
import { pagedTable } from "./table.js";
import { valueEditor, valueViewer } from "./value.js";

const NEW_RECORD = { key: "", bytes: new Uint8Array(), type: "text/plain" };
const CHANGED = "Somebody has changed or deleted this key since you opened it. Nothing was written. Open it again.";

async function readRecord(key) {
  const answer = await request("GET", at("v1/kv", key), { query: { ttl: 1 } });
  const header = (name) => answer.headers.get(name);
  return {
    key,
    bytes: new Uint8Array(await answer.arrayBuffer()),
    type: header("Content-Type"),
    modify: header("ETag").match(/\d+/)[0],
    create: header("Holdfast-Create-Revision"),
    version: header("Holdfast-Version"),
    lease: header("Holdfast-Lease"),
    leftMs: header("Holdfast-TTL") && parseInt(header("Holdfast-TTL"), 10),
  };
}

async function writeIfUnchanged(method, { key, modify }, options = {}) {
  const condition = modify ? { "If-Match": `"${modify}"` } : { "If-None-Match": "*" };
  try {
    await request(method, at("v1/kv", key), { ...options, headers: { ...options.headers, ...condition } });
  } catch (error) {
    throw error.code === "condition" ? new Error(modify ? CHANGED : "This key exists already.") : error;
  }
}

// A put without its lease or time to live would make the key permanent.
function edit(record, done) {
  const { modify, lease, leftMs } = record;
  const key = input({ value: record.key, required: true }), value = valueEditor(record.bytes), type = input({ value: record.type });
  const ttl = input({ value: leftMs == null ? "" : `${Math.ceil(leftMs / 1000) || 1}s`, placeholder: "none; or 30s, 5m, 2h" });
  const act = async () => {
    await writeIfUnchanged("PUT", { key: key.value, modify }, {
      query: lease ? { lease } : { ttl: ttl.value },
      headers: type.value ? { "Content-Type": type.value } : {},
      body: value.read(),
    });
    toast("Saved");
    done(key.value);
  };
  ask({ title: modify ? "Edit key" : "New key", verb: "Save", act },
    modify ? code(record.key) : [field("Key", key), note("Write a byte as \\xFF, and a backslash as \\\\.")],
    value.fields,
    h("div.columns", field("Content type", type), lease ? note(`It keeps lease ${lease}.`) : field("Time to live", ttl)));
}

function remove(record, done) {
  const act = async () => {
    await writeIfUnchanged("DELETE", record);
    toast("Deleted");
    done("");
  };
  ask({ title: "Delete this key?", verb: "Delete", danger: true, act }, code(record.key), note("This cannot be undone."));
}

const describe = (record, changed) => [
  h("div.bar", h("h2", code(record.key)),
    actions(button("Edit", () => edit(record, changed)), button("Delete", () => remove(record, changed), "danger"))),
  h("dl", facts({
    "Size": size(record.bytes.length),
    "Type": record.type,
    "Version": record.version,
    "Created": `revision ${record.create}`,
    "Changed": `revision ${record.modify}`,
    "Lease": record.lease,
    "Expires in": record.leftMs && span(record.leftMs),
  })),
  valueViewer(record.bytes),
];

export function keysView(signal, parameters) {
  let prefix = parameters.get("prefix") ?? "", key = "";
  const remember = () => signal.aborted || history.replaceState(null, "", `#keys?${new URLSearchParams({ prefix, key })}`);
  const detail = h("section.card.detail", { tabIndex: -1, ariaLabel: "The chosen key" });
  const list = pagedTable({
    path: "v1/kv", member: "keys", query: { prefix, keys: 1, count: 1 }, empty: "No keys here.", onpage: mark,
    identify: (record) => spelled(record, "key"),
    columns: {
      Key: (record) => button(code(spelled(record, "key")), () => open(spelled(record, "key")), "link"),
      Revision: (record) => record.modify,
    },
  });

  function mark() {
    for (const row of list.element.querySelectorAll("tbody tr")) row.ariaCurrent = row.cells[0].textContent === key;
  }

  async function open(chosen) {
    key = chosen;
    remember();
    mark();
    fill(detail, h("p.empty", key ? "Loading…" : "Choose a key to see its value."));
    if (!key) return;
    const content = await readRecord(key).then((record) => describe(record, changed), (error) => notice("bad", error.message));
    if (chosen !== key) return;
    fill(detail, content);
    detail.focus();
  }

  function changed(chosen) {
    list.reload();
    open(chosen);
  }

  function search(text) {
    prefix = text;
    remember();
    list.search(prefix);
  }

  detail.onkeydown = (event) => {
    if (event.key === "Escape") list.element.querySelector("[aria-current=true] button")?.focus();
  };
  open(parameters.get("key") ?? "");
  return [heading("Keys", button("New key", () => edit({ ...NEW_RECORD, key: prefix }, changed), "primary")),
    h("div.columns.keys", card(null, prefixForm("List", search, prefix), list.element), detail)];
}
