// Changes of keys as they happen, the newest first.

import { keyAddress } from "./address.js";
import { call, isFinal, sleep, watch } from "./api.js";
import { authorName, authorOf } from "./byline.js";
import { bytesOf, percent, spelled } from "./bytes.js";
import { badge, button, card, code, fill, h, heading, link, note, notice, prefixForm, refresh } from "./dom.js";
import { kubernetesObject } from "./kubernetes.js";
import { table } from "./table.js";

const ROWS_MAX = 200;
const VALUE_BYTES = 120;
const DRAW_MS = 200;
const RETRY_MS = 1000;

const COLUMNS = {
  Key: (change) => link(keyAddress(change.key, { tab: change.type === "delete" && "history" }), code(change.key)),
  Event: (change) => badge(change.type, change.type === "put" ? "good" : "bad"),
  Revision: (change) => change.revision,
  Time: (change) => change.time.toTimeString().slice(0, 8),
  Author: (change) => (change.expired ? badge("expired", "warn") : change.author ? authorName(change.author) : "–"),
  Value: (change) => change.value && code(change.value),
};

const isChange = (event) => event.type === "put" || event.type === "delete";

// Keeps only what is shown, because a value may have megabytes.
const summarize = (event) => ({
  type: event.type,
  revision: event.revision,
  key: spelled(event, "key"),
  value: kubernetesObject(bytesOf(event, "value") ?? new Uint8Array())?.title ?? spelled(event, "value", VALUE_BYTES),
  time: new Date(event.time ?? Date.now()), // a stored change may have none
  author: authorOf(event),
  expired: event.expired,
});

const otherCluster = () => Object.assign(new Error("This node belongs to another cluster. Begin a new watch."), { status: 410 });
const askCluster = async () => (await call("GET", "v1/status")).cluster;

// A node that has no cluster yet names none.
function checkCluster(position, named) {
  position.cluster ??= named;
  if (position.cluster && position.cluster !== named) throw otherCluster();
}

// Resumes at `position.since` whenever the stream ends. If that is pointless, the node refuses, and this throws.
async function follow(position, signal, take, say) {
  percent(position.prefix); // throws if it is misspelt
  for (; !signal.aborted; await sleep(RETRY_MS)) {
    try {
      const { prefix, since } = position;
      for await (const events of watch({ prefix, since }, signal, (named) => checkCluster(position, named))) {
        if (events.some((event) => event.code === "other_cluster")) throw otherCluster();
        // The first write makes the cluster of a new node.
        if (events.some(isChange)) position.cluster ??= await askCluster();
        position.since = events.findLast((event) => event.id)?.id ?? position.since;
        say("live", "good");
        take(events.filter(isChange));
      }
    } catch (error) {
      if (isFinal(error)) throw error;
    }
    if (!signal.aborted) say("reconnecting", "warn");
  }
}

export function watchView(signal) {
  const rows = table({ columns: COLUMNS, identify: (change) => change, empty: "No changes yet." });
  const state = h("span", { role: "status" }), problem = h("div");
  const toggle = button("Pause", () => (run.signal.aborted ? resume() : stop("paused")));
  const say = (...what) => refresh(state, badge(...what));
  let changes, position, run, drawing;

  function draw() {
    drawing = null;
    rows.show(changes);
  }

  function take(events) {
    changes = [...events.slice(-ROWS_MAX).map(summarize).reverse(), ...changes].slice(0, ROWS_MAX);
    drawing ??= setTimeout(draw, DRAW_MS);
  }

  function stop(why) {
    run.abort();
    say(why);
    fill(toggle, "Resume");
  }

  function resume() {
    run?.abort();
    run = new AbortController();
    say("connecting");
    fill(toggle, "Pause");
    fill(problem);
    follow(position, AbortSignal.any([signal, run.signal]), take, say).catch((error) => {
      stop("stopped");
      fill(problem, notice("bad", error.message));
    });
  }

  function begin(prefix) {
    changes = [];
    position = { prefix };
    draw();
    resume();
  }

  begin("");
  return [heading("Watch", state, toggle), card(null, prefixForm("Watch", begin), problem, rows.element),
    note(`The page keeps the last ${ROWS_MAX} changes.`)];
}
