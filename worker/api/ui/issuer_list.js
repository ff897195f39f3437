// The issuers of JWTs, as a card of the view of access.

import { at, call, request } from "./api.js";
import { authorName, authorOf } from "./byline.js";
import { spelled, visible } from "./bytes.js";
import { ask } from "./dialog.js";
import { actions, badge, button, card, code, fill, form, h, input, note, notice, when } from "./dom.js";
import { count } from "./format.js";
import { editIssuer, isBroad } from "./issuer_form.js";
import { parseExactly } from "./json.js";
import { redirectUri } from "./sign_on.js";
import { pagedTable } from "./table.js";

const describeFetch = ({ pending, keys, problem }) => [
  problem ? badge(`failing, ${count(keys, "key")}`, keys ? "warn" : "bad") : pending ? badge("fetching") : badge(count(keys, "key"), "good"),
  problem && note(visible(problem)),
];

const describeRule = ({ claims, principal }) =>
  h("div", code(visible(JSON.stringify(claims))), " → ", principal === null ? badge("refused", "bad") : h("b", visible(principal)),
    principal !== null && isBroad(claims) && [" ", badge("may match everybody", "warn")]);

function removeIssuer({ name }, done) {
  const act = () => call("DELETE", at("v1/issuers", name)).then(() => done("Deleted"));
  ask({ title: `Delete the issuer ${name}?`, verb: "Delete", danger: true, act },
    h("p", "Its people and workloads lose access immediately. That includes you, if you have signed in with it."));
}

function describeVerdict(verdict) {
  if (!verdict.accepted) return notice("bad", h("strong", "Refused"), " ", visible(verdict.reason), verdict.issuer && ` (issuer ${verdict.issuer})`, ".");
  return notice("good", h("strong", "Accepted"), " ", authorName(authorOf(verdict)), " is the principal ", h("b", spelled(verdict, "principal")),
    "rule" in verdict && ` by rule ${verdict.rule + 1}`, verdict.expires && [", until ", when(verdict.expires)], ".");
}

function tokenTest() {
  const token = input({ type: "password", required: true, ariaLabel: "JWT", placeholder: "Paste a JWT", oninput: () => fill(result) }), result = h("div");
  const test = () => call("POST", "v1/whois", { json: { token: token.value.trim() }, reads: true })
    .then(describeVerdict, (error) => notice("bad", error.message)).then((shown) => fill(result, shown));
  return h("div.stack.token-test", form("form.search", test, token, h("button", "Test a token")), result);
}

/** It stays hidden from those who are no admins, and in a cluster that is too old for issuers. @param {AbortSignal} signal @param {(text: string) => void} done */
export function issuersCard(signal, done) {
  const tester = tokenTest();
  const list = pagedTable({
    read: async () => parseExactly(await (await request("GET", "v1/issuers")).text()),
    member: "issuers", empty: "No issuers. With one, people sign in with their own accounts, and workloads need no secret.", identify: JSON.stringify,
    onpage({ issuers }) {
      tester.hidden = issuers.length === 0;
    },
    columns: {
      Name: (one) => [h("b", one.name), one.client_id && [" ", badge("sign-in", "accent")]],
      Issuer: (one) => [code(visible(one.issuer)), note("audience ", code(visible(one.audience)))],
      Rules: (one) => (one.rules.length > 0 ? one.rules.map(describeRule) : "none"),
      "Keys on this node": (one) => describeFetch(one.fetch),
      Actions: (one) => actions(button("Edit", () => editIssuer(one, done)), button("Delete", () => removeIssuer(one, done), "danger")),
    },
  });
  const content = card(null, h("div.bar", h("h2", "Issuers"), button("New issuer", () => editIssuer({}, done))), list.element, tester,
    note("The redirect URI of this page is ", code(redirectUri()), "."));
  list.keepFresh(signal);
  return { element: content, reload: list.reload };
}
