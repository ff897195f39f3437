// Reads of keys: one key, a prefix, and a key's history.

import type { Buffer } from "node:buffer";
import { percentEncode, toText } from "./bytes.ts";
import type { Call } from "./call.ts";
import { AccessError, HoldfastError } from "./errors.ts";
import { bytesOf, changeOf, entryOfResponse, exact, type WireRecord } from "./records.ts";
import { json, type Transport } from "./transport.ts";
import type { Change, Entry } from "./types.ts";

/** A revision has meaning only in its cluster. */
export interface Page {
  readonly revision: number;
  readonly cluster: string | undefined;
  readonly records: WireRecord[];
}

const PARTIAL = "the permissions cover only a part of this prefix; ask for a longer prefix, or an admin for a grant";

export const keyPath = (key: Buffer): string => `/v1/kv/${percentEncode(key)}`;

export async function get(transport: Transport, call: Call, key: Buffer, revision?: number): Promise<{ entry?: Entry; cluster?: string }> {
  try {
    const { exchange, cluster } = await transport.send({ method: "GET", path: keyPath(key), query: { revision } }, call);
    return { entry: entryOfResponse(key, exchange), cluster };
  } catch (error) {
    if (error instanceof HoldfastError && error.code === "not_found") return {};
    throw error;
  }
}

/** All pages have the revision and the cluster of the first. */
export async function* pages(transport: Transport, call: Call, prefix: Buffer, revision?: number): AsyncGenerator<Page> {
  let cluster: string | undefined;
  let after: Buffer | undefined;
  do {
    const answer = await transport.send({ method: "GET", path: "/v1/kv", query: { prefix, revision, after }, cluster }, call.again());
    const page = json<{ revision: number; keys: WireRecord[]; next?: string | null; next64?: string; partial?: boolean }>(answer);
    if (page.partial) throw new AccessError(PARTIAL, "forbidden");
    revision = exact(page.revision);
    cluster = answer.cluster;
    after = bytesOf(page.next ?? "", page.next64);
    yield { revision, cluster, records: page.keys };
  } while (after.length > 0);
}

export async function* history(transport: Transport, call: Call, key: Buffer): AsyncGenerator<Change> {
  const path = `/v1/history/${percentEncode(key)}`;
  let cluster: string | undefined;
  let before: number | undefined;
  do {
    const answer = await transport.send({ method: "GET", path, query: { before }, cluster }, call.again());
    const page = json<{ versions: (WireRecord & { revision: number; deleted?: true })[]; next: number | null }>(answer);
    cluster = answer.cluster;
    before = page.next ?? undefined;
    for (const version of page.versions) {
      call.throwIfAborted();
      yield changeOf({ ...version, key: toText(key) }, version.revision, version.deleted === true);
    }
  } while (before !== undefined);
}
