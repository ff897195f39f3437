// Turns two readings of /metrics into the rates and latencies between them.

// These would show mostly the page itself, and health checks.
const IGNORED = /route="\/(ui|ui\/\*|metrics|livez|readyz|leader|health|v1\/status|v1\/watch)"/;

// Returns sums by name. A histogram is a Map from bounds in seconds to counts.
export function readMetrics(text, time) {
  const sums = { time, http_requests_total: 0, failures: 0 };
  for (const [, name, labels = "", value] of text.matchAll(/^holdfast_(\w+)(\{.*?\})? (\S+)/gm)) {
    if (IGNORED.test(labels)) continue;
    if (name.endsWith("_bucket")) {
      const bound = Number(labels.match(/\ble="(.*?)"/)[1].replace("Inf", "Infinity")), buckets = (sums[name] ??= new Map());
      buckets.set(bound, (buckets.get(bound) ?? 0) + Number(value));
    } else {
      sums[name] = (sums[name] ?? 0) + Number(value);
    }
    if (name === "http_requests_total" && labels.includes('code="5')) sums.failures += Number(value);
  }
  return sums;
}

// In milliseconds, interpolated as Prometheus does. Returns null if nothing was observed.
function quantile(share, before = new Map(), after = new Map()) {
  const gained = (bound) => after.get(bound) - (before.get(bound) ?? 0);
  const rank = share * gained(Infinity);
  let low = 0, below = 0;
  if (!(rank > 0)) return null;
  for (const bound of after.keys()) {
    if (bound === Infinity) break;
    if (gained(bound) >= rank) return 1000 * (low + ((bound - low) * (rank - below)) / (gained(bound) - below));
    [low, below] = [bound, gained(bound)];
  }
  return 1000 * low;
}

export function pointBetween(a, b) {
  if (a.start_time_seconds !== b.start_time_seconds) return { time: b.time };
  const rate = (name) => (b[name] >= a[name] ? (1000 * (b[name] - a[name])) / (b.time - a.time) : null);
  const latency = (share, name) => quantile(share, a[`${name}_seconds_bucket`], b[`${name}_seconds_bucket`]);
  return {
    time: b.time,
    requests: rate("http_requests_total"),
    failures: rate("failures"),
    revisions: a.revision ? rate("revision") : null,
    request50: latency(0.5, "http_request"),
    request99: latency(0.99, "http_request"),
    sync50: latency(0.5, "log_sync"),
    sync99: latency(0.99, "log_sync"),
  };
}
