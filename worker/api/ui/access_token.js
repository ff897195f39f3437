// The token of a principal: shows a new one, replaces it, and changes its expiry.

import { at, call, setToken } from "./api.js";
import { ask } from "./dialog.js";
import { badge, button, field, h, input, note, notice, when } from "./dom.js";
import { monitor } from "./monitor.js";

/** @typedef {{name: string, expires?: string, has_token?: boolean, etcd_user?: boolean}} Principal */

/** @param {string} name @param {string} token */
export function showToken(name, token) {
  const verb = monitor.status?.access ? "Sign in with it" : "Use it in this tab";
  ask({ title: `The token of ${name}`, verb, cancel: "Close", act: () => setToken(token) },
    notice("warn", "Copy it now. It cannot be shown again."),
    field("Token", input({ value: token, readOnly: true, onfocus: (event) => event.target.select() })));
}

/** The minute in the browser's time zone, as an input takes it. @param {Date} date */
const localMinute = (date) => new Date(date - date.getTimezoneOffset() * 60_000).toISOString().slice(0, 16);

/**
 * read() returns the member `expires` of a request. That is undefined if it stays.
 * @param {string} [expires]
 */
export function expiryField(expires) {
  const value = expires ? localMinute(new Date(expires)) : "", time = input({ type: "datetime-local", value, max: "9999-01-01T00:00" });

  function read() {
    const stays = time.value === value;
    if (time.value && new Date(stays ? expires : time.value) <= Date.now()) throw new Error("This expiry has passed. Choose a later one, or clear it.");
    if (stays) return undefined;
    return time.value ? new Date(time.value).toISOString() : null;
  }

  return Object.assign(field("Token expires (local time; empty: never)", time), { read });
}

/** @param {Principal} principal @param {(text: string) => void} done */
export function replaceToken({ name, expires }, done) {
  const expiry = expiryField(expires);
  const act = async () => {
    const { token } = await call("PUT", at("v1/access", name), { json: { token: "new", expires: expiry.read() } });
    showToken(name, token);
    done("Replaced");
  };
  ask({ title: `Replace the token of ${name}?`, verb: "Replace", danger: true, act }, h("p", "The old token stops working immediately."), expiry);
}

/** @param {Principal} principal @param {(text: string) => void} done */
function changeExpiry({ name, expires }, done) {
  const expiry = expiryField(expires);
  const act = async () => {
    const json = { expires: expiry.read() };
    // An empty body would replace the principal with one that has no rights.
    if (json.expires === undefined) return;
    await call("PUT", at("v1/access", name), { json });
    done("Saved");
  };
  ask({ title: `The expiry of the token of ${name}`, verb: "Save", act }, expiry, note("The token stays the same. Certificates and passwords are not affected."));
}

/** @param {Principal} principal @param {(text: string) => void} done */
export function describeExpiry(principal, done) {
  const { name, expires, has_token: hasToken = !principal.etcd_user } = principal;
  if (!hasToken || name === "anonymous") return "–";
  const change = Object.assign(button(expires ? when(expires) : "never", () => changeExpiry(principal, done), "link"), { title: "Change the expiry" });
  return [change, new Date(expires) <= Date.now() && [" ", badge("expired", "bad")]];
}
