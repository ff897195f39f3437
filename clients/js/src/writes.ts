// Writes to keys: puts, deletes and transactions.

import type { Buffer } from "node:buffer";
import { toBytes, toKey } from "./bytes.ts";
import type { Call } from "./call.ts";
import { checkBigint, checkHeader, checkInteger, checkNames, checkTtl } from "./check.ts";
import { CompactedError, LostError } from "./errors.ts";
import { KeptLease } from "./lease.ts";
import { HeldLock } from "./lock.ts";
import { keyPath } from "./reads.ts";
import { entryOf, exact, type WireRecord } from "./records.ts";
import { duration, json, jsonBody, type Request, type Transport } from "./transport.ts";
import type { Attributes, Compare, DeleteOptions, Lease, PutOptions, Step, Txn, TxnResult, WriteOptions } from "./types.ts";

export const ATTRIBUTES = ["ttl", "lease", "flags", "contentType"];
const FIELDS = new Map(Object.entries({ value: "value64", revision: "modify", createRevision: "create", version: "version", lease: "lease" }));
const OPERATORS = ["=", "!=", "<", ">"];

const base64 = (bytes: Buffer): string => bytes.toString("base64");
const leaseId = (lease: Lease | bigint): string => String(lease instanceof KeptLease ? lease.id : checkBigint(lease as bigint, "a lease id"));
const clusterOf = (lease: unknown): string | undefined => (lease instanceof KeptLease ? lease.cluster : undefined);

function encodeAttributes({ ttl, lease, flags, contentType }: Attributes) {
  return {
    ttl: ttl === undefined ? undefined : duration(checkTtl(ttl)),
    lease: lease === undefined ? undefined : leaseId(lease),
    flags: flags === undefined ? undefined : String(checkBigint(flags, "flags")),
    content_type: contentType === undefined ? undefined : checkHeader(contentType, "contentType"),
  };
}

function conditionHeaders(ifRevision: number | undefined): Request["headers"] {
  if (ifRevision === undefined) return {};
  return checkInteger(ifRevision, "ifRevision") === 0 ? { "If-None-Match": "*" } : { "If-Match": `"${ifRevision}"` };
}

async function write<T>(transport: Transport, call: Call, request: Request, { fence, ifRevision }: DeleteOptions): Promise<T> {
  const lock = fence instanceof HeldLock ? fence : undefined;
  const fenceText = fence === undefined ? undefined : lock?.fence ?? checkHeader(fence as string, "a fence that is not a Lock");
  const headers = { ...request.headers, ...conditionHeaders(ifRevision), "Holdfast-Fence": fenceText };
  try {
    return json<T>(await transport.send({ once: true, ...request, headers, cluster: lock?.kept.cluster ?? request.cluster }, call));
  } catch (error) {
    if (error instanceof LostError && error.code === "fence") lock?.kept.lose("the cluster refused the lock's fencing token");
    throw error;
  }
}

export async function put(transport: Transport, call: Call, key: Buffer, body: Buffer, options: PutOptions, cluster?: string): Promise<number> {
  const { content_type, ...query } = encodeAttributes(options);
  const headers = { "Content-Type": content_type };
  const request: Request = { method: "PUT", path: keyPath(key), query, headers, body, cluster: cluster ?? clusterOf(options.lease) };
  return exact((await write<{ revision: number }>(transport, call, request, options)).revision);
}

/** Returns the number of keys that were deleted. */
export async function remove(transport: Transport, call: Call, target: Pick<Request, "path" | "query">, options: DeleteOptions): Promise<number> {
  return (await write<{ deleted: number }>(transport, call, { method: "DELETE", ...target }, options)).deleted;
}

function encodeCompare(compare: Compare): object {
  if (!Array.isArray(compare) || !FIELDS.has(compare[1]) || !OPERATORS.includes(compare[2])) {
    throw new TypeError(`a compare must be [key, ${[...FIELDS.keys()].join(" | ")}, ${OPERATORS.join(" | ")}, operand]`);
  }
  const [key, field, operator, given] = compare as Compare;
  const operand = field === "value" ? base64(toBytes(given, "a compared value"))
    : field === "lease" ? leaseId(given) : checkInteger(given, `a compared ${field}`);
  return { key64: base64(toKey(key)), [FIELDS.get(field) as string]: { [operator]: operand } };
}

function encodeStep(step: Step): object {
  checkNames(step, ["put", "value", ...ATTRIBUTES, "delete", "get"], "a step");
  if ("put" in step) {
    checkNames(step, ["put", "value", ...ATTRIBUTES], "a put");
    return { put: { key64: base64(toKey(step.put)), value64: base64(toBytes(step.value, "the value")), ...encodeAttributes(step) } };
  }
  const [verb, key] = "delete" in step ? ["delete", step.delete] : ["get", step.get];
  checkNames(step, [verb], `a ${verb}`);
  return { [verb]: { key64: base64(toKey(key)) } };
}

export async function txn(transport: Transport, call: Call, given: Txn, options: WriteOptions): Promise<TxnResult> {
  checkNames(given, ["if", "then", "else"], "a transaction");
  const { if: compares = [], then = [], else: otherwise = [] } = given;
  if (![compares, then, otherwise].every(Array.isArray)) throw new TypeError("if, then and else must be arrays");
  const body = jsonBody({ if: compares.map(encodeCompare), then: then.map(encodeStep), else: otherwise.map(encodeStep) });
  const steps = [...then, ...otherwise];
  const leases = [...compares.map((compare) => compare[3]), ...steps.map((step) => "put" in step && step.lease)];
  const once = steps.some((step) => !("get" in step));
  const request: Request = { method: "POST", path: "/v1/txn", body, once, cluster: leases.map(clusterOf).find(Boolean) };
  type Result = WireRecord & { found?: boolean; compacted?: boolean };
  const { succeeded, revision, results } = await write<{ succeeded: boolean; revision: number; results: Result[] }>(transport, call, request, options);
  const gets = results.filter((result) => "found" in result);
  if (gets.some((result) => result.compacted)) {
    // This is the saved response to an earlier attempt.
    throw new CompactedError(`the transaction ran at revision ${revision}, but the values that it read were compacted`, "compacted", "unknown");
  }
  return { succeeded, revision: exact(revision), entries: gets.map((result) => (result.found ? entryOf(result) : undefined)) };
}
