// Who the cluster takes this page for.

import { call, isFinal } from "./api.js";

let asked = null;

/** The next whoami() asks again. */
export const forgetCaller = () => (asked = null);

addEventListener("token", forgetCaller);
addEventListener("renewal", forgetCaller);

/**
 * Never fails. The answer is empty while it is not known.
 * @returns {Promise<{name?: string, by?: string, by_issuer?: string, expires?: string, sees_authors?: boolean}>}
 */
export function whoami() {
  asked ??= call("GET", "v1/whoami").catch((error) => {
    if (!isFinal(error)) forgetCaller();
    return {};
  });
  return asked;
}
