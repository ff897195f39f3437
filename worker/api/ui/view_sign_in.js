// Offers the issuers, and asks for a token, or for a name and a password.

import { call, hasToken, presentSignIn, setToken } from "./api.js";
import { ask } from "./dialog.js";
import { button, field, fill, form, h, input, note, notice } from "./dom.js";
import { monitor } from "./monitor.js";
import { beginSignOn } from "./sign_on.js";

const LOGIN_PREFIX = "hfl_";

// Returns a login token. The request goes without the present token, which may be the reason to sign in again.
async function logIn(name, password) {
  try {
    return (await call("POST", "v3/auth/authenticate", { json: { name, password }, bearer: "", reads: true })).token;
  } catch (error) {
    if (error.status === 404) error.message = "Passwords need the etcd API, which this node does not serve. Sign in with a token.";
    else if (/authentication failed/.test(error.message)) error.message = "The name or the password is wrong.";
    throw error;
  }
}

// It stays empty without issuers, and on a node that is too old for them.
function issuerButtons() {
  const place = h("div.stack"), problem = h("div");
  const choice = (issuer) => button(`Sign in with ${issuer.name}`, () => beginSignOn(issuer).catch((error) => fill(problem, notice("bad", error.message))), "primary");
  call("GET", "v1/sign-in", { bearer: "" }).then(({ issuers }) => issuers.length > 0 && fill(place, issuers.map(choice), problem, h("p.note.or", "or")), () => {});
  return place;
}

function credentialFields() {
  const token = input({ type: "password", required: true, pattern: " *[!-~]+ *", placeholder: "hf_…" });
  const name = input({ required: true }), password = input({ type: "password", required: true });
  const ways = {
    Token: { fields: field("Token", token), read: () => token.value.trim() },
    Password: { fields: [field("Name", name), field("Password", password)], read: () => logIn(name.value, password.value) },
  };
  const place = h("div.stack"), tabs = Object.keys(ways).map((title) => button(title, () => choose(title).focus()));
  let way;

  function choose(title) {
    way = ways[title];
    for (const tab of tabs) tab.ariaPressed = tab.textContent === title;
    fill(place, way.fields);
    return place.querySelector("input");
  }

  choose("Token").autofocus = true;
  const fields = [
    issuerButtons(),
    h("div.tabs", { role: "group", ariaLabel: "Sign in with" }, tabs), place,
    note("You stay signed in until you sign out or close this tab. A password is never stored."),
    !isSecureContext && notice("warn", "This connection is not encrypted. Others on the network can read what you enter."),
  ];
  return { fields, act: async () => setToken(await way.read()) };
}

export function askToSignIn() {
  const { fields, act } = credentialFields();
  ask({ title: "Sign in", verb: "Sign in", act }, fields);
}

function describeRefusal() {
  const { issuer, problem } = presentSignIn() ?? {};
  if (issuer && monitor.error.expired) return `Your sign-in has ended. Sign in again.${problem ? ` It could not be renewed. ${problem}` : ""}`;
  if (issuer) return `You have signed in with ${issuer.name}, but this cluster refuses your ID token. Probably no rule gives you a principal. Ask an admin.`;
  if (hasToken(LOGIN_PREFIX)) return "Your login has timed out or was revoked. Sign in again.";
  if (monitor.error.expired) return "Your token has expired. Ask an admin for a new one.";
  return hasToken() && "The token is not valid. It may have been replaced or revoked.";
}

// Stands in for every view while the node refuses its status.
export function signInView() {
  const { fields, act } = credentialFields(), problem = h("div"), send = h("button.primary", "Sign in");
  const complain = (text) => fill(problem, text && notice("bad", text));

  async function submit() {
    send.disabled = true;
    await act().catch((error) => complain(error.message));
    send.disabled = false;
  }

  complain(describeRefusal());
  return form("form.card.sign-in", submit, h("h1", "Sign in to this cluster"), problem, fields, send);
}
