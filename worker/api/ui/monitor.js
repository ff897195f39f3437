// Asks the node for its status and metrics, whichever view is open.

import { call, isFinal, request, sleep } from "./api.js";
import { pointBetween, readMetrics } from "./metrics.js";

const POLL_MS = 1000;
const ANSWER_MS = 6000;
const HISTORY_MS = 5 * 60_000;

// `status` is the last one that came. `error` says why it is out of date.
export const monitor = Object.assign(new EventTarget(), { status: null, error: null, reading: null, points: [] });

let runs = 0;

function addReading(text) {
  const time = performance.now(), previous = monitor.reading;
  const reading = (monitor.reading = text && readMetrics(text, time));
  monitor.points = monitor.points.filter((point) => point.time > time - HISTORY_MS);
  monitor.points.push(previous && reading ? pointBetween(previous, reading) : { time });
}

async function poll() {
  const signal = AbortSignal.timeout(ANSWER_MS);
  const status = await call("GET", "v1/status", { signal });
  // A proxy may hide the metrics. Then only the charts stay empty.
  const metrics = await request("GET", "metrics", { signal }).then((answer) => answer.text()).catch(() => null);
  return { status, metrics };
}

// Polls until the node refuses, or until the next call.
export async function startMonitor() {
  monitor.status = monitor.error = null;
  for (const run = ++runs; run === runs; await sleep(POLL_MS)) {
    const { status = monitor.status, metrics, error } = await poll().catch((reason) => ({ error: reason }));
    if (run !== runs) return;
    addReading(metrics);
    Object.assign(monitor, { status, error }).dispatchEvent(new Event("change"));
    if (error && isFinal(error)) return;
  }
}

// Calls show(status) now and after each poll, until the signal.
export function onStatus(signal, show) {
  monitor.addEventListener("change", () => show(monitor.status), { signal });
  show(monitor.status);
}
