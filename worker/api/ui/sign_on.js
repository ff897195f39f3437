// Signs in through an issuer, by OpenID Connect's authorization code flow with PKCE, and renews that sign-in.
// The nodes verify the ID token. The checks here make sure that it answers this tab's own request.

import { renewToken, setRenewer, setToken, withStorage } from "./api.js";
import { decode, fromBase64, toBase64, utf8, visible } from "./bytes.js";

const STORED_REQUEST = "holdfast-sign-in-request";
const ANSWER_MS = 10_000;
const RETRY_MS = 5000;

/** @typedef {{name: string, issuer: string, client_id: string, scopes: string[], authorization_endpoint?: string, token_endpoint?: string}} Issuer */
/** @typedef {{issuer: Issuer, subject: string, refreshToken?: string, renewAt: number, problem?: string}} SignIn */

export const redirectUri = () => new URL(".", location).href;

const base64url = (bytes) => toBase64(bytes).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
const randomText = () => base64url(crypto.getRandomValues(new Uint8Array(32)));
const refusalBy = ({ name }, { error, error_description: detail }) => visible(`The issuer ${name} has refused: ${error}${detail ? ` (${detail})` : ""}.`);

/** Leaves the page for the issuer's. @param {Issuer} issuer */
export async function beginSignOn(issuer) {
  if (!isSecureContext) throw new Error("Single sign-on needs HTTPS, because browsers allow PKCE only in a secure context. Open this page by HTTPS, or on localhost.");
  if (!issuer.authorization_endpoint || !issuer.token_endpoint)
    throw new Error(`This node has not discovered the endpoints of ${issuer.name}. Reload the page to try again, or ask an admin to check the issuer.`);
  const asked = { issuer, state: randomText(), nonce: randomText(), verifier: randomText(), view: location.hash };
  const url = new URL(issuer.authorization_endpoint), parameters = {
    response_type: "code", client_id: issuer.client_id, redirect_uri: redirectUri(), scope: issuer.scopes.join(" "), state: asked.state, nonce: asked.nonce,
    code_challenge: base64url(new Uint8Array(await crypto.subtle.digest("SHA-256", utf8(asked.verifier)))), code_challenge_method: "S256",
    ...(issuer.scopes.includes("offline_access") && { prompt: "consent" }), // OpenID Connect Core, section 11
  };
  for (const [name, value] of Object.entries(parameters)) url.searchParams.set(name, value);
  if (withStorage((storage) => storage.setItem(STORED_REQUEST, JSON.stringify(asked))) === null)
    throw new Error("Single sign-on needs session storage, which this browser blocks.");
  location.assign(url);
}

function claimsOf(token) {
  try {
    return JSON.parse(decode(fromBase64(token.split(".")[1].replaceAll("-", "+").replaceAll("_", "/"))));
  } catch {
    return null;
  }
}

/** Returns the ID token, its claims and its SignIn. An error is `passing` if the same request may work later. @param {Issuer} issuer @param {object} grant */
async function fetchTokens(issuer, grant) {
  const { name, client_id, token_endpoint } = issuer, passing = (message) => Object.assign(new Error(message), { passing: true });
  const answer = await fetch(token_endpoint, {
    method: "POST", body: new URLSearchParams({ ...grant, client_id }), credentials: "omit", redirect: "error", signal: AbortSignal.timeout(ANSWER_MS),
  }).catch(() => {
    throw passing(`This browser cannot reach ${token_endpoint}. The issuer may be down, or may not allow the origin ${location.origin} by CORS.`);
  });
  if (answer.status >= 500 || answer.status === 429) throw passing(`The issuer ${name} has answered with status ${answer.status}.`);
  const body = (await answer.json().catch(() => null)) ?? {}, claims = claimsOf(body.id_token);
  if (body.error || !answer.ok) throw new Error(refusalBy(issuer, { error: `status ${answer.status}`, ...body }));
  if (!claims) throw new Error(`The issuer ${name} has sent no ID token.`);
  if (claims.iss !== issuer.issuer) throw new Error(`The ID token is from another issuer than ${name}.`);
  if (![claims.aud].flat().includes(client_id)) throw new Error("The ID token is for another client than this cluster.");
  // Half of its life is counted from now, because this machine's clock may differ from the issuer's.
  const renewAt = Date.now() + Math.max(1000, (claims.exp - (claims.iat ?? Date.now() / 1000)) * 500);
  return { token: body.id_token, claims, signIn: { issuer, subject: claims.sub, refreshToken: body.refresh_token ?? grant.refresh_token, renewAt } };
}

/** If the issuer has sent the browser back, takes its answer out of the address and signs in. Throws if that fails. */
export async function finishSignOn() {
  const answer = Object.fromEntries(new URLSearchParams(location.search));
  const asked = withStorage((storage) => JSON.parse(storage.getItem(STORED_REQUEST)));
  withStorage((storage) => storage.removeItem(STORED_REQUEST));
  if (!["code", "state", "error"].some((name) => name in answer)) return;
  history.replaceState(history.state, "", redirectUri() + (asked?.view ?? ""));
  if (!asked || answer.state !== asked.state) throw new Error("This answer does not belong to a sign-in that this tab has begun. Sign in again.");
  const { issuer } = asked;
  if ("iss" in answer && answer.iss !== issuer.issuer) throw new Error(`The answer is from another issuer than ${issuer.name}.`);
  if (!answer.code || answer.error) throw new Error(refusalBy(issuer, { error: "it has sent no code", ...answer }));
  const { token, claims, signIn } = await fetchTokens(issuer,
    { grant_type: "authorization_code", code: answer.code, redirect_uri: redirectUri(), code_verifier: asked.verifier });
  if (claims.nonce !== asked.nonce) throw new Error("The ID token belongs to another sign-in: its nonce is wrong.");
  setToken(token, signIn);
}

/** Never fails. The present token serves until it expires, and then the page shows the `problem`. @param {SignIn} old */
async function renew(old) {
  try {
    const { token, signIn } = await fetchTokens(old.issuer, { grant_type: "refresh_token", refresh_token: old.refreshToken });
    if (signIn.subject !== old.subject) throw new Error("The new ID token names another person.");
    renewToken(old, signIn, token);
  } catch (error) {
    renewToken(old, { ...old, problem: error.message, renewAt: Date.now() + RETRY_MS, refreshToken: error.passing ? old.refreshToken : undefined });
  }
}

setRenewer(renew);
