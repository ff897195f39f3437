// Requests to the node that served the page. The token lives in this module and in the tab's sessionStorage, and nowhere else.

import { percent } from "./bytes.js";
import { parse } from "./json.js";

const ANSWER_MS = 30_000; // also the longest silence of a stream
const UNKNOWN = " The change may have taken effect; look before you repeat it.";

const STORED_TOKEN = "holdfast-token";
const STORED_SIGN_IN = "holdfast-sign-in";

// A browser that blocks storage throws. Then a reload signs out.
export function withStorage(use) {
  try {
    return use(sessionStorage);
  } catch {
    return null;
  }
}

let token = withStorage((storage) => storage.getItem(STORED_TOKEN)) ?? "";
let signIn = withStorage((storage) => JSON.parse(storage.getItem(STORED_SIGN_IN))); // null unless an issuer has sent the token (sign_on.js)
let renewer, renewal;

export const hasToken = (prefix = "") => token !== "" && token.startsWith(prefix);
export const presentSignIn = () => signIn;

// The next reload begins without the token.
export const dropStoredToken = () => withStorage((storage) => [STORED_TOKEN, STORED_SIGN_IN].forEach((name) => storage.removeItem(name)));

function keepToken(text, itsSignIn) {
  token = text;
  signIn = itsSignIn;
  dropStoredToken();
  if (token) withStorage((storage) => storage.setItem(STORED_TOKEN, token));
  if (signIn) withStorage((storage) => storage.setItem(STORED_SIGN_IN, JSON.stringify(signIn)));
}

// Sends the event "token" to the window.
export function setToken(text, itsSignIn = null) {
  keepToken(text, itsSignIn);
  dispatchEvent(new Event("token"));
}

// Sends the event "renewal", which leaves the views as they are. It does nothing if the user has signed out of `old` meanwhile.
export function renewToken(old, next, text = token) {
  if (signIn !== old) return;
  keepToken(text, next);
  dispatchEvent(new Event("renewal"));
}

// renew(signIn) ends with renewToken(), and never fails.
export const setRenewer = (renew) => (renewer = renew);

// Only one renewal runs at a time, because an issuer may take each refresh token only once.
const renew = () => signIn?.refreshToken && (renewal ??= renewer(signIn).finally(() => (renewal = null)));

// The path of a named thing, such as at("v1/kv", key).
export function at(folder, name) {
  // A browser resolves these even if they are percent-encoded, and would ask for another path.
  if (name === "." || name === "..") throw new Error(`A browser cannot address the name “${name}”. Use curl --path-as-is.`);
  return `${folder}/${percent(name)}`;
}

// The place in a transaction is left out: the user has asked for a key.
async function refusalOf(answer) {
  const body = await answer.json().catch(() => ({}));
  const text = body.error?.replace(/^then\[0\]\.get: /, "") || `the answer was ${answer.status}`;
  const message = `${text[0].toUpperCase()}${text.slice(1)}.${body.applied === "unknown" ? UNKNOWN : ""}`;
  return Object.assign(new Error(message), { status: answer.status, code: body.code, oldest: body.oldest, expired: body.expired });
}

// Would the same request be refused again? Repeating it would only fill the audit log, or get this address banned.
export const isFinal = (error) => error.status < 500 && error.status !== 429;

async function send(method, path, { query = {}, headers = {}, json, body, signal, bearer = token, reads = method === "GET" || method === "HEAD" } = {}) {
  const pairs = Object.entries(query).filter(([, value]) => value).map(([name, value]) => `${name}=${percent(`${value}`)}`);
  const prepared = new Request(`../${path}?${pairs.join("&")}`, {
    method,
    headers: bearer ? { ...headers, Authorization: `Bearer ${bearer}` } : headers,
    body: json ? JSON.stringify(json) : body,
    credentials: "omit", // else a 401 makes the browser ask for a password, and keep it
    cache: "no-store",
    signal: signal ?? AbortSignal.timeout(ANSWER_MS),
  });
  const answer = await fetch(prepared).catch(() => {
    throw new Error(`The node does not answer.${reads ? "" : UNKNOWN}`);
  });
  if (!answer.ok) throw await refusalOf(answer);
  return answer;
}

// Returns a successful Response, or throws. `query` has spellings; empty ones are left out. `reads`: it changes nothing.
// The monitor's requests keep a sign-in renewed. It is still refused after the machine has slept, or if the issuer has withdrawn its key.
export async function request(method, path, options = {}) {
  const sent = token, own = "bearer" in options ? null : signIn;
  if (own && Date.now() >= own.renewAt) renew();
  try {
    return await send(method, path, options);
  } catch (error) {
    if (error.status !== 401 || !own) throw error;
    if (token === sent) await renew();
    if (token === sent || signIn?.subject !== own.subject) throw error;
    return send(method, path, options);
  }
}

export const call = async (...what) => parse(await (await request(...what)).text());

// Yields the events of a watch, as arrays of those that arrived together. EventSource could not send the token.
// Before the first, it awaits admit(cluster) with the id that the answer names, or null.
export async function* watch(query, signal, admit) {
  const end = new AbortController();
  const arm = () => setTimeout(() => end.abort(), ANSWER_MS);
  let timer = arm(), rest = "";
  try {
    const headers = { Accept: "application/x-ndjson" };
    const answer = await request("GET", "v1/watch", { query, headers, signal: AbortSignal.any([signal, end.signal]) });
    await admit(answer.headers.get("Holdfast-Cluster"));
    const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
    for (let piece; !(piece = await reader.read()).done; ) {
      clearTimeout(timer);
      timer = arm();
      const lines = (rest + piece.value).split("\n");
      rest = lines.pop();
      yield lines.map(parse);
    }
  } finally {
    clearTimeout(timer);
    end.abort();
  }
}

export const sleep = (ms) => new Promise((wake) => setTimeout(wake, ms));
