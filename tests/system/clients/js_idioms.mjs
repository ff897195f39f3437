// What only the JavaScript library has: AbortSignal, bigints, async disposal, and the event loop. js_idioms_test.py runs this file.
// Its arguments are the path of the library and the address of a node.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { getEventListeners, once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

const [library, endpoints] = process.argv.slice(2);
const holdfast = await import(library);
const { AbortError, Client, ClosedError, LostError } = holdfast;
const PATIENCE_MS = 30_000;
const FROM_NODE = { "Holdfast-Revision": "1" };

function connect(t, options = { endpoints, timeout: PATIENCE_MS }) {
  const client = new Client(options);
  t.after(() => client.close());
  return client;
}

/** A stand-in for a node or a proxy. Without `respond`, it hangs. */
async function standIn(t, respond, path) {
  const server = createServer(respond).listen(path ?? { host: "127.0.0.1", port: 0 });
  t.after(() => {
    server.close();
    server.closeAllConnections();
  });
  await once(server, "listening");
  return Object.assign(server, { endpoints: path ? `unix:${path}` : `127.0.0.1:${server.address().port}` });
}

function newFolder(t) {
  const folder = mkdtempSync(`${tmpdir()}/js-`);
  t.after(() => rmSync(folder, { recursive: true }));
  return folder;
}

async function until(condition) {
  for (const deadline = Date.now() + PATIENCE_MS; !await condition(); await sleep(10)) assert.ok(Date.now() < deadline, String(condition));
}

async function collect(iterator) {
  const items = [];
  for await (const item of iterator) items.push(item);
  return items;
}

const ask = async (path) => (await fetch(`http://${endpoints}/v1/${path}`)).json();
const abortedBy = (reason, applied = "no") => ({ name: "AbortError", code: "aborted", applied, cause: reason });

/** Runs a module in which `client` is a client. It must end by itself, without a warning. */
async function runAlone(source) {
  const start = `const client = new (await import(${JSON.stringify(library)})).Client({ endpoints: "${endpoints}" });`;
  const { stdout, stderr } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", start + source], { timeout: PATIENCE_MS });
  assert.equal(stderr, "");
  return stdout.trim();
}

test("the package exports only what it promises", () => {
  const errors = ["Abort", "Access", "Closed", "Compacted", "Conflict", "Holdfast", "LockHeld", "Lost", "Unavailable"].map((name) => `${name}Error`);
  assert.deepEqual(Object.keys(holdfast), ["Client", ...errors].sort());
  for (const name of errors) assert.equal(new holdfast[name]("", "").name, name);
});

test("a write with an aborted signal is not sent", async (t) => {
  const client = connect(t);
  await assert.rejects(client.put("never", "", { signal: AbortSignal.abort("why") }), abortedBy("why"));
  assert.equal(await client.get("never"), undefined);
});

test("an abort ends every call to a hung node, and says which may have been applied", async (t) => {
  let requests = 0;
  const client = connect(t, { endpoints: (await standIn(t, () => requests++)).endpoints, timeout: 3_600_000 });
  const controller = new AbortController();
  const options = { signal: controller.signal };
  const writes = [client.put("a", "", options), client.delete("a", options), client.txn({ then: [{ delete: "a" }] }, options)];
  const reads = ["get", "leader", "mirror"].map((name) => client[name]("a", options));
  reads.push(client.update("a", String, options), client.txn({ then: [{ get: "a" }] }, options));
  reads.push(...["list", "history", "watch", "observe"].map((name) => client[name]("a", options).next()));
  await until(() => requests === writes.length + reads.length);
  // Node.js warns of a leak at the eleventh.
  assert.equal(getEventListeners(controller.signal, "abort").length, 1);
  controller.abort("why");
  await Promise.all([
    ...writes.map((call) => assert.rejects(call, abortedBy("why", "unknown"))),
    ...reads.map((call) => assert.rejects(call, abortedBy("why"))),
  ]);
});

test("an abort ends iterators that are under way", async (t) => {
  const client = connect(t);
  await client.txn({ then: [{ put: "going/1", value: "" }, { put: "going/2", value: "" }] });
  const controller = new AbortController();
  const options = { signal: controller.signal };
  const list = client.list("going/", options);
  const streams = [client.watch("going/", options), client.observe("going", options), (await client.mirror("going/")).changes(options)];
  await Promise.all([list, ...streams].map((iterator) => iterator.next()));
  const waiting = streams.map((iterator) => iterator.next());
  controller.abort("why");
  await Promise.all([list.next(), ...waiting].map((next) => assert.rejects(next, abortedBy("why"))));
});

test("an aborted waiter leaves no lease, and a signal does not reach what its call returned", async (t) => {
  const client = connect(t);
  const controller = new AbortController();
  const options = { signal: controller.signal, ttl: 3_600_000 };
  const lock = await client.lock("job", options);
  const mirror = await client.mirror("job/", { signal: controller.signal });
  const waiter = client.election("job", "", options);
  await until(async () => (await ask("locks/job")).waiters === 1);
  controller.abort();
  await assert.rejects(waiter, AbortError);
  await until(async () => (await ask("leases")).leases.length === 1);
  await mirror.wait(await client.put("job/done", "", { fence: lock }));
  assert.deepEqual([mirror.has("job/done"), await lock.release(), await lock.release()], [true, true, false]);
  assert.ok(lock.signal.reason instanceof LostError);
});

test("64-bit numbers are exact, and are never taken as numbers", async (t) => {
  const client = connect(t);
  const [id, flags] = [2n ** 63n - 1n, 2n ** 64n - 1n];
  await fetch(`http://${endpoints}/v1/leases`, { method: "POST", body: JSON.stringify({ ttl: "1h", id: String(id) }) });
  const txn = { if: [["exact", "lease", "=", id]], then: [{ get: "exact" }] };
  await client.txn({ then: [{ put: "exact", value: "", lease: id, flags }] });
  const entries = [await client.get("exact"), ...await collect(client.list("exact")), ...(await client.txn(txn)).entries];
  assert.deepEqual(entries.map((entry) => [entry.lease, entry.flags]), Array(3).fill([id, flags]));
  assert.equal((await client.txn({ if: [["exact", "lease", "=", id - 1n]] })).succeeded, false);
  await assert.rejects(client.put("exact", "", { lease: Number(id) }), /^TypeError: a lease id must be a bigint/);
  await assert.rejects(client.put("exact", "", { lease: Promise.resolve(id) }), /^TypeError: lease is a Promise/);
  await assert.rejects(client.put("exact", "", { ifRevision: undefined }), /^TypeError: ifRevision is undefined/);
  await assert.rejects(client.put("exact", "", { flags: 1 }), /^TypeError: flags must be a bigint/);
  await assert.rejects(client.put("exact", "", { ifRevision: 2 ** 53 }), /^RangeError: ifRevision/);
  await fetch(`http://${endpoints}/v1/leases/${id}`, { method: "DELETE" });
});

test("a revision that a number cannot hold is not rounded", async (t) => {
  const revisions = ["9007199254740991", "9007199254740993"];
  const node = await standIn(t, (_, response) => response.writeHead(200, FROM_NODE).end(`{"revision":${revisions.shift()}}`));
  const client = connect(t, { endpoints: node.endpoints });
  assert.equal(await client.put("a", ""), Number.MAX_SAFE_INTEGER);
  await assert.rejects(client.put("a", ""), /^RangeError: .*2\^53/);
});

test("every listed key names the same bytes again", async (t) => {
  const client = connect(t);
  // The edges of UTF-8: overlong forms, surrogates, the last code point, a byte order mark, and truncated sequences.
  const edges = ["c080", "c2", "c280", "e09f80", "e0a080", "ed9fbf", "eda080", "edb280", "efbbbf", "f08f8080", "f09f98", "f09f9280", "f48fbfbf", "f4908080"];
  const tails = edges.flatMap((first) => edges.map((second) => Buffer.from(first + second, "hex")));
  const keys = tails.map((tail) => Buffer.concat([Buffer.from("bytes/"), tail]));
  await client.txn({ then: keys.map((key) => ({ put: key, value: new Uint8Array(key) })) });
  const listed = await collect(client.list("bytes/"));
  const { entries } = await client.txn({ then: listed.map(({ key }) => ({ get: key })) });
  assert.deepEqual(entries.map(({ value }) => value), keys.sort(Buffer.compare));
  assert.ok(listed.some(({ key }) => key === "bytes/\u{1f480}\udcc2"));
  await assert.rejects(client.get("\ud800"), /^TypeError: the key has a lone surrogate/);
});

test("a misspelt or mistyped argument is refused, and nothing is written", async (t) => {
  const client = connect(t);
  const refusals = [
    [() => client.put("typo", "", { if_revision: 1 }), /"if_revision"/],
    [() => client.put("typo", "", { ifRevision: null }), /ifRevision must be a number/],
    [() => client.put("typo", "", { fence: null }), /fence/],
    [() => client.put("typo", "", { fence: "" }), /fence/],
    [() => client.put("typo", "", { ttl: 15 }), /ttl must be from 1000 .* milliseconds/],
    [() => client.put("typo", "", { signal: new AbortController() }), /signal must be an AbortSignal/],
    [() => client.put("typo", 1), /the value must be a string or a Uint8Array/],
    [() => client.update("typo", () => undefined), /the result of the change/],
    [() => client.txn({ compares: [], then: [{ put: "typo", value: "" }] }), /"compares"/],
    [() => client.txn({ then: [{ put: "typo", value: "", ifRevision: 1 }] }), /"ifRevision"/],
    [() => client.txn({ if: [["typo", "modify", "=", 1]] }), /a compare must be/],
    [() => client.get("typo", { timeout: Infinity }), /timeout must be/],
  ];
  for (const [call, message] of refusals) await assert.rejects(call, message);
  assert.equal(await client.get("typo"), undefined);
});

test("a proxy's response is no result, and every attempt is the same write", async (t) => {
  const seen = [];
  const value = Buffer.from("first");
  const proxy = await standIn(t, async (request, response) => {
    seen.push(`${request.headers["idempotency-key"]} ${await collect(request)}`);
    value.fill("x");
    response.writeHead(...[[200], [404], [200, FROM_NODE]][seen.length - 1]).end(`{"revision":${seen.length}}`);
  });
  assert.equal(await connect(t, { endpoints: proxy.endpoints }).put("a", value), 3);
  assert.deepEqual(seen, Array(3).fill(seen[0]));
  assert.match(seen[0], /^[\da-f-]{36} first$/);
});

test("a crowd of updates counts exactly, and takes turns after its first conflict", async (t) => {
  const client = connect(t);
  let changes = 0;
  const increment = async (old) => (changes++, String(Number(old ?? 0) + 1));
  const counts = await Promise.all(Array.from({ length: 50 }, () => client.update("crowd", increment)));
  assert.deepEqual(counts.map(Number).sort((a, b) => a - b), counts.map((_, i) => i + 1));
  // A success can spoil the turn of one other update, and only a first attempt succeeds out of turn.
  assert.ok(changes <= 3 * counts.length, `${changes} changes`);
});

test("a mirror reads as a Map, and its copies do not change", async (t) => {
  const client = connect(t);
  await client.put("map/a", "1");
  const mirror = await client.mirror("map/");
  const changes = mirror.changes();
  const { value: before } = await changes.next();
  await client.txn({ then: [{ delete: "map/a" }, { put: "map/b", value: "2" }] });
  const { value: after } = await changes.next();
  assert.deepEqual([[...before.keys()], [...after.keys()], mirror.size, mirror.get("map/b").text], [["map/a"], ["map/b"], 1, "2"]);
  assert.deepEqual(new Map(mirror), after);
  const ended = assert.rejects(changes.next(), ClosedError);
  await mirror.close();
  await ended;
  assert.throws(() => mirror.get("map/b"), ClosedError);
});

test("everything that is opened can be disposed of", async (t) => {
  const client = connect(t);
  const [lease, lock, mirror] = await Promise.all([client.lease(), client.lock("disposed"), client.mirror("disposed/")]);
  for (const opened of [lease, lock, mirror]) await opened[Symbol.asyncDispose]();
  assert.deepEqual([(await ask("leases")).leases, await client.leader("disposed")], [[], undefined]);
  assert.throws(() => mirror.size, ClosedError);
  await client[Symbol.asyncDispose]();
  await assert.rejects(client.get("a"), ClosedError);
});

test("close leaves no timer and no socket, even with the longest TTL", async () => {
  const kinds = "[...new Set(process.getActiveResourcesInfo().filter((kind) => /Timeout|TCP/.test(kind)))].sort().join()";
  const said = await runAlone(`
    await Promise.all([client.lock("closing", { ttl: 366 * 86400000 }), client.mirror("closing/"), client.watch("closing/").next()]);
    const since = await client.put("closing", "");
    const calls = Promise.allSettled([client.election("closing", ""), client.watch("closing/", { since }).next()]);
    await client.get("closing");
    const before = ${kinds};
    await client.close();
    console.log(JSON.stringify([before, ${kinds}, (await calls).map(({ reason }) => reason.name)]));`);
  assert.deepEqual(JSON.parse(said), ["TCPSocketWrap,Timeout", "", ["ClosedError", "ClosedError"]]);
});

test("the time of a suspended machine counts", async () => {
  // Such a machine's performance.now() stands still. Meanwhile its lock expires.
  const said = await runAlone(`
    const [{ default: os }, { syncBuiltinESMExports }] = [await import("node:os"), await import("node:module")];
    const [date, uptime, lock] = [Date.now, os.uptime, await client.lock("suspended", { ttl: 3_600_000 })];
    Date.now = () => date() + 7_200_000;
    const afterNewDate = lock.held;
    [Date.now, os.uptime] = [() => date() + 14_400_000, () => uptime() + 7200];
    syncBuiltinESMExports();
    console.log(JSON.stringify([afterNewDate, lock.held]));
    await client.close();`);
  assert.deepEqual(JSON.parse(said), [true, false]);
});

test("a client that holds nothing lets the process end without close", async () => {
  const said = await runAlone(`
    await (await client.lock("idle")).release();
    await (await client.mirror("idle/")).close();
    const since = await client.put("idle/a", "1") - 1;
    for await (const { changes } of client.watch("idle/", { since })) { console.log(changes[0].entry.text); break; }`);
  assert.equal(said, "1");
});

test("an argument beats a variable, which beats client.conf", async (t) => {
  const folder = newFolder(t);
  const echo = (request, response) => response.writeHead(401, FROM_NODE).end(JSON.stringify({ error: request.headers.authorization }));
  const node = await standIn(t, echo, `${folder}/socket`);
  const lines = ["\ufeff# comment", `Endpoints = unix:${folder}/none, ; first`, `  ${node.endpoints}`, 'token-file = "$CONF_DIR/a ; b" # c', "timeout=0.5m500ms"];
  mkdirSync(`${folder}/holdfast`);
  writeFileSync(`${folder}/holdfast/client.conf`, lines.join("\r\n"));
  writeFileSync(`${folder}/holdfast/a ; b`, "from-file\n");
  const sends = (options, token) => assert.rejects(connect(t, options).get("a"), { name: "AccessError", message: `Bearer ${token}` });
  const saved = process.env;
  t.after(() => (process.env = saved));
  process.env = { XDG_CONFIG_HOME: folder, HOLDFAST_TOKEN: "" };
  await sends({}, "from-file");
  process.env = { HOLDFAST_CONFIG: `${folder}/holdfast`, HOLDFAST_TOKEN: "from-variable" };
  await sends({}, "from-variable");
  // The variables may be about another cluster than the file that the program names.
  process.env.HOLDFAST_ENDPOINTS = `unix:${folder}/none`;
  await sends({ config: `${folder}/holdfast` }, "from-file");
  await sends({ config: `${folder}/holdfast/client.conf`, token: "from-argument" }, "from-argument");
});

test("a bad setting is named at once", (t) => {
  const config = `${newFolder(t)}/client.conf`;
  const refusals = [
    ["tokenfile = x", /client.conf:1: there is no setting "tokenfile"/],
    ["\n[client]", /client.conf:2: this line is not NAME = VALUE/],
    ["timeout = 10", /client.conf:1: timeout: "10" is not a time/],
    ["endpoints = ftp://a", /client.conf:1: endpoints: "ftp:\/\/a" is not/],
    ["token_file = $CONF_DIR/none", /cannot read the token file .*none: ENOENT/],
    ["token_file = $CONF_DIR/client.conf", /client.conf must hold the token as one word/],
    ["tls_ca = $CONF_DIR/client.conf", /the TLS CA .* is not in PEM format/],
  ];
  for (const [text, message] of refusals) {
    writeFileSync(config, text);
    assert.throws(() => new Client({ config }), message);
  }
  assert.throws(() => new Client(endpoints), /the options must be an object/);
});
