// Principals, their grants, roles and tokens, the issuers, and the switches of access control.

import { NEW_GRANT, askToGrant, describeRights, grantRow } from "./access_rights.js";
import { describeExpiry, expiryField, replaceToken, showToken } from "./access_token.js";
import { at, call } from "./api.js";
import { forgetCaller } from "./caller.js";
import { ask } from "./dialog.js";
import { actions, badge, button, card, code, field, h, heading, input, notice, refresh, toast } from "./dom.js";
import { issuersCard } from "./issuer_list.js";
import { pagedTable } from "./table.js";

const pathOf = (name) => at("v1/access", name);

// A PUT would silently replace the grants of an existing principal.
async function requireUnused(name) {
  try {
    const { grants } = await call("GET", pathOf(name));
    if (name === "anonymous" && grants.length === 0) return; // it always exists, but is not listed then
  } catch (error) {
    if (error.code === "no_principal") return;
    throw error;
  }
  throw new Error("A principal has this name already.");
}

function edit(principal, done) {
  const name = input({ value: principal.name ?? "", required: true }), admin = input({ type: "checkbox", checked: principal.admin });
  const certificate = input({ value: principal.certificate ?? "" }), grants = h("div.stack", principal.grants?.map((grant) => grantRow(grant)));
  const roles = input({ value: principal.roles?.join(", ") ?? "" });
  const expiry = expiryField(), tokenless = input({ type: "checkbox", onchange: () => (expiry.hidden = expiry.control.disabled = tokenless.checked) });
  const act = async () => {
    const json = { admin: admin.checked, certificate: certificate.value || undefined, grants: [...grants.children].map((row) => row.read()) };
    // The name of a role may have a comma.
    if (roles.value === principal.roles?.join(", ")) json.roles = principal.roles;
    else if (roles.value.trim()) json.roles = roles.value.split(",").map((role) => role.trim());
    if (tokenless.checked) json.token = "none";
    else json.expires = expiry.read();
    if (!principal.name) await requireUnused(name.value);
    const { token } = await call("PUT", pathOf(name.value), { json });
    done("Saved");
    if (token) showToken(name.value, token);
  };
  ask({ title: principal.name ? `Edit ${principal.name}` : "New principal", verb: "Save", act },
    !principal.name && field("Name", name), field("Admin: may do everything", admin),
    field("Certificate name (optional)", certificate), field("Roles, with commas (optional)", roles),
    !principal.name && [field("No token: only a certificate, a password or an issuer’s rule", tokenless), expiry],
    grants, h("div", button("Add grant", () => grants.appendChild(grantRow(NEW_GRANT)).querySelector("select").focus())));
}

function remove({ name }, done) {
  const act = () => call("DELETE", pathOf(name)).then(() => done("Deleted"));
  ask({ title: `Delete ${name}?`, verb: "Delete", danger: true, act }, h("p", "Its clients lose access immediately. The rules of issuers that name it are deleted too."));
}

function switchTo(enabled, done) {
  const word = enabled ? "on" : "off";
  const act = () => call("PUT", "v1/access", { json: { enabled } }).then(() => done(`Switched ${word}`));
  ask({ title: `Switch access control ${word}?`, verb: `Switch ${word}`, danger: true, act }, notice("warn", enabled
    ? "Clients without a token will be rejected, including this page. Make sure that you have an admin’s token."
    : "Anyone who can reach a node will have full access."));
}

const describeSwitch = (enabled, done) => h("div.bar",
  h("p", "Access control is ", enabled ? badge("on", "good") : [badge("off", "warn"), " so every client has full access."]),
  button(enabled ? "Switch off" : "Switch on", () => switchTo(!enabled, done)));

// `off` and `on` have the word for that state, the button that leaves it, and the effect of that button.
const SETTINGS = {
  show_authors: {
    subject: "Authors of changes are shown to ", title: "Change who sees authors?",
    off: ["admins only", "Show to readers", "Every principal that may read a key will see who changed it, except anonymous."],
    on: ["readers", "Show to admins only", "Only admins will see who changed a key."],
  },
  refuse_passwords: {
    subject: "Passwords are ", title: "Change the setting refuse_passwords?",
    off: ["accepted", "Refuse passwords", "Nobody will be able to log in with a password, and all logins will end, including yours if you have used one."],
    on: ["refused", "Accept passwords", "Every principal that has a password will be able to log in with it."],
  },
  etcd_jwts: {
    subject: "etcd’s JWTs are ", title: "Change the setting etcd_jwts?",
    off: ["refused", "Accept etcd’s JWTs", "Whoever has the private key for [etcd] jwt_key_file will be able to act as any etcd user, including root."],
    on: ["accepted", "Refuse etcd’s JWTs", "Clients whose JWT is verified by [etcd] jwt_key_file will lose access immediately."],
  },
};

function describeSetting(name, isOn, done) {
  const { subject, title, on, off } = SETTINGS[name], [word, verb, effect] = isOn ? on : off;
  const act = () => call("PUT", "v1/settings", { json: { [name]: !isOn } }).then(() => done("Saved"));
  return h("div.bar", h("p", subject, badge(word)), button(verb, () => ask({ title, verb, act, danger: name !== "show_authors" }, h("p", effect))));
}

// A cluster without roles, or one that is too old for them, gets no card.
function rolesCard(done) {
  const place = h("div"), listing = { folder: "v1/roles", done };
  const list = pagedTable({
    path: listing.folder, member: "roles", empty: "No roles.", identify: JSON.stringify,
    onpage: (page) => page.roles.length > 0 && !place.firstChild && place.append(card("Roles", list.element)),
    columns: {
      Name: (role) => h("b", role.name),
      Rights: (role) => describeRights(listing, role),
      Actions: (role) => actions(button("Grant", () => askToGrant(listing, role))),
    },
  });
  return { element: place, reload: list.reload };
}

export function accessView(signal) {
  const state = h("div"), others = h("div.stack"), listing = { folder: "v1/access", done };
  const switches = Object.assign(card(null, state, others), { hidden: true });
  const list = pagedTable({
    path: listing.folder, member: "principals", empty: "No principals yet. Create an admin first.", identify: JSON.stringify,
    onpage: showSwitches,
    columns: {
      Name: (p) => [h("b", p.name), p.has_password && [" ", badge("password")],
        "has_token" in p && [" ", p.has_token ? badge("token", "warn") : badge("no token")]],
      Rights: (p) => describeRights(listing, p),
      Certificate: (p) => code(p.certificate ?? "–"),
      "Token expires": (p) => describeExpiry(p, done),
      Actions: (p) => actions(
        button("Grant", () => askToGrant(listing, p)),
        button("Edit", () => edit(p, done)),
        p.name !== "anonymous" && button("New token", () => replaceToken(p, done)),
        button("Delete", () => remove(p, done), "danger")),
    },
  });
  const roles = rolesCard(done), issuers = issuersCard(signal, done);

  // Without access control the settings have no effect.
  async function showSwitches({ enabled }) {
    refresh(state, describeSwitch(enabled, done));
    switches.hidden = false;
    const settings = enabled ? await call("GET", "v1/settings").catch(() => ({})) : {};
    refresh(others, Object.keys(SETTINGS).map((name) => name in settings && describeSetting(name, settings[name], done)));
  }

  function done(text) {
    toast(text);
    forgetCaller();
    list.reload();
    roles.reload();
    issuers.reload();
  }

  return [heading("Access", button("New principal", () => edit({}, done), "primary")), switches, card("Principals", list.element), roles.element, issuers.element];
}
