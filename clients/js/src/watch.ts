// Follows keys or a lock: reads the present state, streams the changes, resumes on any node, and starts over if it must.

import type { Buffer } from "node:buffer";
import { percentEncode } from "./bytes.ts";
import { now, type Call } from "./call.ts";
import { CompactedError, UnavailableError } from "./errors.ts";
import { pages, type Page } from "./reads.ts";
import { changeOf, exact, leaderOf, type WireRecord } from "./records.ts";
import { duration, json, jsonBody, type Answer, type Request, type Transport } from "./transport.ts";
import type { Batch, Leader } from "./types.ts";

type WireEvent = WireRecord & { type?: string; revision?: number; present?: number; last?: boolean };
type Origin = Pick<Request, "cluster" | "foreign">;

/** What is watched: the parameters of its stream, and the way to read its present state. */
export interface Subject {
  readonly query: Request["query"];
  read(call: Call): Promise<Page>;
}

/** A whole revision or, with `reset`, the whole state. Without either, it only tells of progress or of the connection. */
export interface News {
  readonly revision: number;
  readonly records: WireEvent[];
  readonly reset?: boolean;
  readonly connected: boolean;
}

const CHANGES = ["put", "delete", "held", "free"];
const PROGRESS_MS_MOST = 3_600_000;

export function prefixSubject(transport: Transport, prefix: Buffer): Subject {
  const read = async (call: Call) => {
    const all: Page[] = [];
    for await (const page of pages(transport, call, prefix)) all.push(page);
    return { ...all[0] as Page, records: all.flatMap((page) => page.records) };
  };
  return { query: { prefix }, read };
}

export function keySubject(transport: Transport, key: Buffer): Subject {
  // Unlike a GET, a transaction tells the exact revision at which a key is missing.
  const body = jsonBody({ then: [{ get: { key64: key.toString("base64") } }] });
  const read = async (call: Call) => {
    const answer = await transport.send({ method: "POST", path: "/v1/txn", body }, call);
    const { revision, results } = json<{ revision: number; results: (WireRecord & { found: boolean })[] }>(answer);
    return { revision: exact(revision), cluster: answer.cluster, records: results.filter(({ found }) => found) };
  };
  return { query: { key }, read };
}

export const lockPath = (name: Buffer): string => `/v1/locks/${percentEncode(name)}`;

export function lockSubject(transport: Transport, name: Buffer): Subject {
  const read = async (call: Call) => {
    const answer = await transport.send({ method: "GET", path: lockPath(name) }, call);
    const record = json<WireRecord & { revision: number }>(answer);
    return { revision: exact(record.revision), cluster: answer.cluster, records: [record] };
  };
  return { query: { lock: name }, read };
}

/** Ends quietly when the stream breaks, because the next connection will tell what is wrong. */
async function* events({ exchange }: Answer, silence: number): AsyncGenerator<WireEvent> {
  try {
    for await (const line of exchange.lines(silence)) yield JSON.parse(line) as WireEvent;
  } catch {
    return;
  } finally {
    exchange.close();
  }
}

/** Drops a revision that the stream leaves unfinished, since the next stream repeats it. */
async function* revisions(answer: Answer, call: Call): AsyncGenerator<News> {
  let records: WireEvent[] = [];
  for await (const event of events(answer, call.timeout)) {
    const { type = "" } = event;
    call.throwIfAborted();
    if (type === "compacted") throw new CompactedError("the watch has fallen behind the retained history", "compacted");
    if (type === "start" && exact(event.revision) > exact(event.present)) {
      throw new CompactedError("the revision is from another cluster", "other_cluster");
    }
    if (CHANGES.includes(type)) records.push(event);
    // Any other event closes the stream.
    else if (type !== "start" && type !== "progress") return;
    if (event.last || records.length === 0) {
      yield { revision: exact(event.revision), records, connected: true };
      records = [];
    }
  }
}

function openStream(transport: Transport, call: Call, subject: Subject, since: number, origin: Origin): Promise<Answer> {
  const query = { ...subject.query, since, progress: duration(Math.min(call.timeout / 3, PROGRESS_MS_MOST)) };
  const headers = { Accept: "application/x-ndjson" };
  return transport.send({ method: "GET", path: "/v1/watch", query, headers, ...origin, stream: true }, call);
}

/** It ends only by throwing, or when its reader leaves. */
export async function* follow(transport: Transport, call: Call, subject: Subject, outage: number, since?: number): AsyncGenerator<News> {
  let [revision, stale] = [since ?? 0, since === undefined];
  let cluster: string | undefined;
  let servedAt: number | undefined;
  const foreign = { answers: 0 };
  for (;;) {
    try {
      if (stale) {
        const state = await subject.read(call.again());
        [revision, cluster, stale, foreign.answers] = [state.revision, state.cluster, false, 0];
        yield { revision, records: state.records, reset: true, connected: true };
        servedAt = now();
      }
      const answer = await openStream(transport, call.again(), subject, revision, { cluster, foreign });
      cluster ??= answer.cluster;
      foreign.answers = 0;
      servedAt = now();
      for await (const news of revisions(answer, call)) {
        revision = news.revision;
        yield news;
        servedAt = now();
      }
      call.throwIfAborted();
      transport.moveOn(answer.position);
    } catch (error) {
      if (error instanceof CompactedError && (servedAt !== undefined || !stale || !call.spent)) stale = true;
      else if (!(error instanceof UnavailableError) || servedAt === undefined || now() - servedAt >= outage) throw error;
    }
    yield { revision, records: [], connected: false };
    await call.again().pause();
  }
}

export function batchOf({ revision, records, reset = false }: News): Batch {
  return { revision, changes: records.map((record) => changeOf(record, record.modify, record.type === "delete")), reset };
}

export async function* leaders(transport: Transport, call: Call, name: Buffer, outage: number): AsyncGenerator<Leader | undefined> {
  let known: string | undefined;
  for await (const { records } of follow(transport, call, lockSubject(transport, name), outage)) {
    // A handover frees the lock and grants it at one revision.
    const record = records.at(-1);
    if (!record) continue;
    const leader = leaderOf(record);
    const state = leader ? `${leader.token} ${leader.value.toString("base64")}` : "free";
    if (state !== known) yield leader;
    known = state;
  }
}
