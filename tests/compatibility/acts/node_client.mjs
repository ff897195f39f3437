// Holds a watch, a lease and a lock with npm's etcd3, from the folder that NODE_PATH names.
// libraries.py has the commands that it reads, and what it answers.
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import process from "node:process";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import tls from "node:tls";

// grpc-js gives an endpoint's address as the TLS server name, which Node.js 26 refuses. etcd3 passes no option on to its logins.
const { connect } = tls;
tls.connect = ({ servername, ...options }, ...rest) => connect({ ...options, host: servername }, ...rest);

const require = createRequire(import.meta.url);
const { Etcd3, isRecoverableError } = require("etcd3");
const { ConstantBackoff, noop } = require("cockatiel");

const PATIENCE_MS = 30000;
const TTL = 3600;
const MARKS = "/service/db/marks/";
const UNAVAILABLE = 14;

let client, auth, watcher, lock, key, leaseId, revision, mark, news;

// The library tries three times without a pause. An application goes on while it has no connection.
async function persist(call) {
  for (const deadline = Date.now() + PATIENCE_MS; ; await sleep(200)) {
    try {
      return await call();
    } catch (error) {
      const passes = (isRecoverableError(error) && !error.message.includes("space exceeded")) || error.code === UNAVAILABLE;
      if (!passes || Date.now() > deadline) throw error;
    }
  }
}

function reasonOf(error) {
  return error.message.replace(/^(\d+ [A-Z_]+|Watcher canceled): /, "");
}

function verdict(call) {
  return persist(call).then((good) => (good ? "ok" : "lost"), reasonOf);
}

function stop() {
  lock?.lease.release();
  watcher?.cancel().catch(() => {});
  client?.close();
  client = watcher = undefined;
}

function open(s) {
  stop();
  const own = s.certificate && readFileSync(s.certificate);
  auth = s.password ? { username: "app", password: s.password } : undefined;
  client = new Etcd3({
    hosts: s.endpoints,
    auth,
    credentials: own ? { rootCertificate: readFileSync(s.ca), certChain: own, privateKey: own } : undefined,
    grpcOptions: { "grpc.max_reconnect_backoff_ms": 1000, "grpc.enable_http_proxy": 0 },
    // No circuit breaker: while one is half open, a call that logs in again waits for itself.
    faultHandling: { host: () => noop, watchBackoff: new ConstantBackoff(250) },
    defaultCallOptions: (call) => (call.isStream ? {} : { deadline: Date.now() + PATIENCE_MS }),
  });
}

// The library resumes it by itself.
function watch() {
  const own = (news = []);
  watcher = client.watch().prefix(MARKS).startRevision(revision + 1).watcher();
  watcher.on("put", (kv) => own.push(kv));
  watcher.on("error", (error) => own.push(error));
  return new Promise((resolve) => watcher.once("connected", resolve).once("error", resolve));
}

async function presentRevision() {
  return Number((await client.get(key).exec()).header.revision);
}

async function start(s) {
  open(s);
  ({ lock: key, mark } = s);
  lock = await client.lock(key).ttl(TTL).acquire();
  leaseId = await lock.leaseId();
  revision = await presentRevision();
  await watch();
}

async function reconnect(s) {
  open(s);
  // The revision of the last event may be compacted.
  if (mark === s.mark) revision = await persist(presentRevision);
  await Promise.race([watch(), sleep(PATIENCE_MS)]);
}

function tell(s) {
  if (auth) auth.password = s.password;
}

async function events(last) {
  const values = [];
  for (const deadline = Date.now() + PATIENCE_MS; mark !== last; ) {
    const next = news.shift();
    if (next instanceof Error) return [...values, `ended: ${reasonOf(next)}`];
    if (next) {
      [mark, revision] = [next.value.toString(), Number(next.mod_revision)];
      values.push(mark);
    } else if (Date.now() > deadline) {
      return [...values, "silent"];
    } else {
      await sleep(20);
    }
  }
  return values;
}

// The lock's own renewal would be due only after a third of its time to live. This one has the same token.
async function renew() {
  const stream = await client.leaseClient.leaseKeepAlive({ deadline: Date.now() + PATIENCE_MS });
  const response = await new Promise((resolve, reject) => stream.on("data", resolve).on("error", reject).write({ ID: leaseId }));
  stream.end();
  return response.TTL !== "0";
}

// The last two come last, because they may log in again.
async function look(s) {
  return {
    events: await events(s.mark),
    lease: await verdict(renew),
    lock: await verdict(async () => (await client.get(key).exec()).kvs[0]?.lease === leaseId),
    write: await verdict(() => client.put("/service/node").value(mark).lease(leaseId).exec()),
  };
}

const commands = { start, reconnect, stop, tell, look };
for await (const line of createInterface({ input: process.stdin })) {
  const s = JSON.parse(line);
  process.stdout.write(`${JSON.stringify((await commands[s.do](s)) ?? null)}\n`);
}
process.exit();
