// For a prefix without keys: it may lack the slash that Kubernetes' keys begin with, or have one too many.

import { call } from "./api.js";
import { code, h, link } from "./dom.js";
import { count } from "./format.js";

// Returns a link to the prefix with its first slash added or removed, if that has keys. addressOf(prefix) says where it leads.
export async function slashHint(prefix, addressOf) {
  const similar = prefix.startsWith("/") ? prefix.slice(1) : `/${prefix}`;
  if (!prefix || !similar) return null;
  const page = await call("GET", "v1/kv", { query: { prefix: similar, keys: 1, count: 1, limit: 1 } }).catch(() => null);
  return page?.count > 0 && h("p.empty", "Did you mean ", link(addressOf(similar), code(similar)), `? It has ${count(page.count, "key")}.`);
}
