// The form that makes or changes an issuer and its rules.

import { at, call } from "./api.js";
import { ask } from "./dialog.js";
import { button, code, field, h, input, note, notice } from "./dom.js";
import { findRepeatedName, parseExactly } from "./json.js";
import { redirectUri } from "./sign_on.js";

// These say nothing about whose token it is. Those from `ref` on are of CI systems, where every customer chooses them.
const COMMON_CLAIMS = ["iss", "aud", "azp", "typ", "ver", "email_verified", "ref", "ref_type", "ref_protected", "environment", "event_name", "workflow"];

/** @param {object} claims */
export const isBroad = (claims) => Object.keys(claims).every((name) => COMMON_CLAIMS.includes(name));

function readObject(text, what, example) {
  let object;
  try {
    object = parseExactly(text);
  } catch {
    // It gets the same advice as JSON of another type.
  }
  if (!object || Object.getPrototypeOf(object) !== Object.prototype) throw new Error(`${what} must be a JSON object, such as ${example}.`);
  const repeated = findRepeatedName(text);
  if (repeated !== undefined) throw new Error(`${what} has the name ${JSON.stringify(repeated)} twice.`);
  return object;
}

function ruleRow(rule) {
  const example = '{"groups": "ops"}', principal = input({ value: rule?.principal ?? "", placeholder: "none: refuse the token" });
  const claims = input({ value: rule ? JSON.stringify(rule.claims) : "", required: true, placeholder: example, oninput: warn });
  const warning = notice("warn", "This rule may match everybody: none of its claims names a person, a group or an owner.");
  const row = h("li", h("div.issuer-rule", field("Claims (JSON)", claims), field("Principal", principal), button("Remove", () => row.remove()), warning));
  const read = (i) => ({ claims: readObject(claims.value, `Rule ${i + 1}: claims`, example), principal: principal.value.trim() || null });

  function warn() {
    try {
      warning.hidden = !isBroad(read(0).claims);
    } catch {
      warning.hidden = true;
    }
  }

  warn();
  return Object.assign(row, { read });
}

/** @param {object} old as the API shows it, or {} @param {(text: string) => void} done */
export function editIssuer(old, done) {
  const text = (member, more, tag) => input({ value: old[member] ?? "", ...more }, tag);
  const name = text("name", { required: true, placeholder: "corp" }), texts = {
    issuer: text("issuer", { required: true, placeholder: "https://id.example.com" }), audience: text("audience", { required: true }),
    name_claim: text("name_claim", { placeholder: "sub" }), keys_url: text("keys_url"), ca: text("ca", { rows: 3 }, "textarea"),
  };
  const keys = input({ value: old.keys ? JSON.stringify(old.keys) : "", rows: 3 }, "textarea");
  const scopes = input({ value: old.scopes?.join(" ") ?? "", placeholder: "openid email offline_access" });
  const forPeople = h("div.stack", { hidden: !old.client_id }, field("Scopes, with blanks (optional)", scopes),
    note("At the issuer, register a public client whose id is the audience, with the redirect URI ", code(redirectUri()), ". Allow the origin ", code(location.origin), " by CORS."));
  const people = input({ type: "checkbox", checked: Boolean(old.client_id), onchange: () => (forPeople.hidden = !people.checked) });
  const rules = h("ol.rules", (old.rules ?? [null]).map(ruleRow));

  async function act() {
    const json = Object.fromEntries(Object.entries(texts).map(([member, { value }]) => [member, value.trim() || undefined]));
    json.rules = [...rules.children].map((row, i) => row.read(i));
    if (keys.value.trim()) json.keys = readObject(keys.value, "The keys", '{"keys": […]}');
    if (people.checked) Object.assign(json, { client_id: json.audience, scopes: scopes.value.match(/\S+/g) ?? undefined });
    // A PUT would silently replace an existing issuer.
    if (!old.name && (await call("GET", "v1/issuers")).issuers.some((other) => other.name === name.value)) throw new Error("An issuer has this name already.");
    await call("PUT", at("v1/issuers", name.value), { json }).catch((error) => {
      throw new Error(error.message.replace(/^Rules\[(\d+)\]\./, (_, i) => `Rule ${Number(i) + 1}: `));
    });
    done("Saved");
  }

  ask({ title: old.name ? `Edit the issuer ${old.name}` : "New issuer", verb: "Save", act },
    h("div.columns", !old.name && field("Name", name), field("Issuer: the claim iss", texts.issuer),
      field("Audience: the claim aud", texts.audience), field("Claim that names the author (optional)", texts.name_claim)),
    field("People sign in with it", people), forPeople,
    h("details", { open: Boolean(old.keys_url || old.keys || old.ca) }, h("summary", "Keys and private CA"),
      h("div.stack", field("URL of the keys", texts.keys_url), field("Or the keys themselves (JWKS)", keys), field("CA certificates (PEM)", texts.ca))),
    h("h3", "Rules"),
    note("A token gets the principal of the first rule whose claims it has. Anybody can get a token from a shared issuer such as GitHub or Google, ",
      "so each rule needs a claim that only your people or workloads can have."),
    rules, h("div", button("Add rule", () => rules.appendChild(ruleRow()).querySelector("input").focus())));
}
