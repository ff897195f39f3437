// The permissions and roles of a principal or a role: shows them, and grants or revokes one without touching the others.

import { at, call } from "./api.js";
import { base64, spelled } from "./bytes.js";
import { ask } from "./dialog.js";
import { badge, button, code, field, fill, h, input, note, select } from "./dom.js";

/**
 * @typedef {{on: string, allow: string[], prefix?: string}} Grant
 * @typedef {{name: string, grants: Grant[], roles?: string[], admin?: boolean}} Holder
 * @typedef {{folder: "v1/access" | "v1/roles", done: (text: string) => void}} Listing
 */

export const NEW_GRANT = { prefix: "", on: "keys", allow: ["read"] };

/** @param {Grant} grant @param {string} name */
const has = (grant, name) => name in grant || `${name}64` in grant;

/** In the form that `holdfastctl access set` takes. @param {Grant} grant */
function describeGrant(grant) {
  const isRange = has(grant, "from"), isKey = has(grant, "key");
  const words = [grant.on === "locks" && "locks", isKey && "key", isRange && "range", ...grant.allow].filter(Boolean);
  const keys = isRange ? `${spelled(grant, "from")}..${spelled(grant, "to") ?? ""}` : spelled(grant, isKey ? "key" : "prefix");
  return h("span", code(`${words.join(",")}:${keys}`), keys === "" && [" ", badge(`all ${grant.on}`)]);
}

/** The row's read() returns the grant as it was edited. One of a range or a single key can only be removed. @param {Grant} grant */
export function grantRow(grant, { removable = true } = {}) {
  const removal = removable && button("Remove", () => removal.parentNode.remove());
  if (!has(grant, "prefix")) return h("div.bar", { read: () => grant }, describeGrant(grant), removal);
  const allow = select(["read", "write", "read, write"], grant.allow.join(", ")), on = select(["keys", "locks"], grant.on);
  const prefix = input({ value: spelled(grant, "prefix"), placeholder: "empty: everything" });
  const read = () => ({ allow: allow.value.split(", "), on: on.value, prefix64: base64(prefix.value) });
  return h("div.grant", { read }, field("Allow", allow), field("On", on), field("Prefix", prefix), removal);
}

/** @param {Listing} listing @param {Holder} holder @param {"grant" | "revoke"} verb @param {Partial<Holder>} json */
async function amend({ folder, done }, holder, verb, json) {
  try {
    await call("POST", `${at(folder, spelled(holder, "name"))}/${verb}`, { json });
  } catch (error) {
    if (error.code === "not_granted") error.message = "Somebody has revoked this already. Nothing was changed.";
    throw error;
  }
  done(verb === "grant" ? "Granted" : "Revoked");
}

/** @param {Listing} listing @param {Holder} holder */
export function askToGrant(listing, holder) {
  const row = grantRow(NEW_GRANT, { removable: false }), role = input({ required: true });
  const kinds = {
    "a permission": { fields: row, read: () => ({ grants: [row.read()] }) },
    "a role": { fields: field("Role", role), read: () => ({ roles: [role.value] }) },
    "admin": { fields: h("p", "An admin may do everything."), read: () => ({ admin: true }) },
  };
  const kind = select(Object.keys(kinds), "a permission"), place = h("div", row);
  const act = () => amend(listing, holder, "grant", kinds[kind.value].read());
  kind.onchange = () => fill(place, kinds[kind.value].fields);
  ask({ title: `Grant to ${spelled(holder, "name")}`, verb: "Grant", act },
    listing.folder === "v1/access" && holder.name !== "anonymous" && field("What", kind), place, note("Its other rights stay as they are."));
}

/** @param {Listing} listing @param {Holder} holder @param {HTMLElement} label @param {Partial<Holder>} right has one grant, one role or admin */
function askToRevoke(listing, holder, label, right) {
  const grant = right.grants?.[0], allow = grant?.allow.length > 1 && select(["read, write", "write", "read"], "read, write");
  const act = () => amend(listing, holder, "revoke", allow ? { grants: [{ ...grant, allow: allow.value.split(", ") }] } : right);
  ask({ title: `Revoke from ${spelled(holder, "name")}?`, verb: "Revoke", danger: true, act },
    h("p", label.cloneNode(true)), allow && field("Revoke", allow), note("This takes effect immediately. Its other rights stay as they are."));
}

/** Each right has a button that revokes it. @param {Listing} listing @param {Holder} holder */
export function describeRights(listing, holder) {
  const rights = [
    ...(holder.admin ? [[badge("admin", "accent"), { admin: true }]] : []),
    ...(holder.roles ?? []).map((role) => [h("span", "role ", code(role), role === "root" && [" ", badge("admin", "accent")]), { roles: [role] }]),
    ...holder.grants.map((grant) => [describeGrant(grant), { grants: [grant] }]),
  ];
  return rights.length === 0 ? note("none") : rights.map(([label, right]) => h("div.right", label,
    Object.assign(button("×", () => askToRevoke(listing, holder, label, right), "link"), { title: "Revoke", ariaLabel: `Revoke ${label.textContent}` })));
}
