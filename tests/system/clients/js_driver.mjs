// Drives one client of the JavaScript library for the scenarios: requests on standard input, replies and events on standard output.
// Its argument is the path of the library. It never calls process.exit, so that a leaked timer or socket shows as a hang.
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

const { AbortError, Client, HoldfastError } = await import(process.argv[2]);

const outage = process.env.DRIVER_OUTAGE;
const client = new Client(outage ? { outage: Number(outage.replace(/^inf$/, "Infinity")) * 1000 } : {});
const opened = new Map();
const pending = new Set();

const say = (message) => process.stdout.write(`${JSON.stringify(message, (_, value) => (typeof value === "bigint" ? String(value) : value ?? null))}\n`);
const bytes = (hex) => (hex === undefined ? undefined : Buffer.from(hex, "hex"));
const ms = (seconds) => (seconds === "inf" ? Infinity : seconds * 1000);
const same = (value) => value;
const camel = (name) => name.replace(/_(.)/g, (_, letter) => letter.toUpperCase());

const OPTIONS = {
  timeout: ms,
  ttl: ms,
  wait: ms,
  revision: same,
  if_revision: same,
  content_type: same,
  exact: same,
  since: same,
  flags: BigInt,
  lease: (given) => (typeof given === "number" ? opened.get(given) : BigInt(given)),
  fence: (given) => (typeof given === "number" ? opened.get(given) : given),
};

function optionsOf(request) {
  const given = Object.entries(request).filter(([name, value]) => name in OPTIONS && value !== null);
  return Object.fromEntries(given.map(([name, value]) => [camel(name), OPTIONS[name](value)]));
}

/** Undoes the library's escapes by other means than its own. */
function hexOfKey(key) {
  const isEscape = (code) => code >= 0xdc80 && code <= 0xdcff;
  return [...key].map((c) => (isEscape(c.codePointAt(0)) ? (c.codePointAt(0) - 0xdc00).toString(16) : Buffer.from(c).toString("hex"))).join("");
}

const showEntry = (entry) => entry && {
  key: hexOfKey(entry.key),
  value: entry.value.toString("hex"),
  revision: entry.revision,
  create_revision: entry.createRevision,
  version: entry.version,
  lease: entry.lease,
  flags: entry.flags,
  content_type: entry.contentType,
};
const showChange = ({ key, revision, entry }) => ({ key: hexOfKey(key), revision, entry: showEntry(entry) });
const showLeader = (leader) => leader && { token: leader.token, value: leader.value.toString("hex") };

function showError(error) {
  if (error instanceof HoldfastError) return { class: error.name, code: error.code, applied: error.applied, message: error.message };
  return { class: error instanceof TypeError || error instanceof RangeError ? "ValueError" : error.name, message: error.message };
}

function compareOf([key, field, operator, operand]) {
  const convert = { value: bytes, lease: BigInt }[field] ?? same;
  return [bytes(key), camel(field), operator, convert(operand)];
}

function stepOf(step) {
  if ("put" in step) return { put: bytes(step.put), value: bytes(step.value), ...optionsOf(step) };
  return "get" in step ? { get: bytes(step.get) } : { delete: bytes(step.delete) };
}

function hold(id, holding) {
  opened.set(id, holding);
  holding.signal.addEventListener("abort", () => say({ id, event: "lost" }));
  return "token" in holding ? { token: holding.token, lease: holding.lease, fence: holding.fence } : { lease: holding.id };
}

async function relay(id, open, show) {
  const stopper = new AbortController();
  opened.set(id, stopper);
  try {
    for await (const item of open(stopper.signal)) say({ id, event: show(item) });
  } catch (error) {
    if (!(error instanceof AbortError)) throw error;
  }
}

const OPERATIONS = {
  get: async ({ key }, options) => showEntry(await client.get(bytes(key), options)),
  put: ({ key, value }, options) => client.put(bytes(key), bytes(value), options),
  delete: ({ key }, options) => client.delete(bytes(key), options),
  delete_prefix: ({ prefix }, options) => client.deletePrefix(bytes(prefix), options),
  increment: async ({ key }, options) => Number(await client.update(bytes(key), (old) => String(Number(old ?? 0) + 1), options)),
  leader: async ({ name }, options) => showLeader(await client.leader(bytes(name), options)),
  lease: async ({ id }, options) => hold(id, await client.lease(options)),
  lock: async ({ id, name, value }, options) => hold(id, await client.lock(bytes(name), { ...options, value: bytes(value) })),
  election: async ({ id, name, value }, options) => hold(id, await client.election(bytes(name), bytes(value ?? ""), options)),
  held: ({ of }) => opened.get(of).held,
  stop: ({ of }) => opened.get(of).abort(),

  async list({ id, prefix, pause }, options) {
    const entries = [];
    for await (const entry of client.list(bytes(prefix), options)) {
      if (entries.push(showEntry(entry)) === 1 && pause) {
        say({ id, event: "paused" });
        await sleep(ms(pause));
      }
    }
    return entries;
  },

  async history({ key }, options) {
    const changes = [];
    for await (const change of client.history(bytes(key), options)) changes.push(showChange(change));
    return changes;
  },

  async txn({ compares = [], then = [], otherwise = [] }, options) {
    const result = await client.txn({ if: compares.map(compareOf), then: then.map(stepOf), else: otherwise.map(stepOf) }, options);
    return { ...result, entries: result.entries.map(showEntry) };
  },

  watch({ id, prefix }, options) {
    const show = (batch) => ({ ...batch, changes: batch.changes.map(showChange) });
    return relay(id, (signal) => client.watch(bytes(prefix), { ...options, signal }), show);
  },

  observe({ id, name }, options) {
    return relay(id, (signal) => client.observe(bytes(name), { ...options, signal }), (leader) => ({ leader: showLeader(leader) }));
  },

  async mirror({ id, prefix }, options) {
    opened.set(id, await client.mirror(bytes(prefix), options));
  },

  async mirror_read({ of }, { revision, ...options }) {
    const mirror = opened.get(of);
    if (revision !== undefined) await mirror.wait(revision, options);
    return { revision: mirror.revision, connected: mirror.connected, entries: [...mirror.values()].map(showEntry) };
  },

  async release({ of }) {
    const object = opened.get(of);
    await ("release" in object ? object.release() : object.close());
  },

  async close() {
    const others = [...pending];
    await client.close();
    await Promise.all(others);
    // The pipes are this driver's own.
    return { left: process.getActiveResourcesInfo().filter((resource) => /Timeout|TCP|TLS|Connect/.test(resource)) };
  },
};

async function serve(request) {
  try {
    say({ id: request.id, ok: await OPERATIONS[request.op](request, optionsOf(request)) });
  } catch (error) {
    say({ id: request.id, error: showError(error) });
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  const served = serve(JSON.parse(line)).finally(() => pending.delete(served));
  pending.add(served);
}
await client.close();
