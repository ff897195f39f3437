// The cluster as this node sees it.

import { chart } from "./chart.js";
import { badge, card, facts, h, heading, note, notice, refresh } from "./dom.js";
import { amount, size, span } from "./format.js";
import { monitor, onStatus } from "./monitor.js";
import { isUp, quorum } from "./quorum.js";
import { memberTable } from "./view_members.js";

const CHARTS = [
  { title: "Requests a second", lines: { requests: "all", failures: "failed" }, format: amount },
  { title: "Request latency", lines: { request50: "median", request99: "99 %" }, format: span },
  { title: "Revisions a second", lines: { revisions: "applied" }, format: amount },
  { title: "Disk sync", lines: { sync50: "median", sync99: "99 %" }, format: span },
];

// The node judges, by doctor's rules. These are only headlines for the code of its first problem.
const HEADLINES = {
  no_place: "Not in a cluster",
  no_quorum: "No quorum in reach",
  no_leader: "No leader",
  down: "Degraded",
  hung: "Degraded",
  disk_full: "Disk full",
  quota_alarm: "Writes are refused",
  disputed: "Disputed",
  quarantined: "Quarantined",
};

const toneOf = (finding) => (finding.severity === "warning" ? "warn" : "bad");
const silentOf = (status) => status.members.filter((member) => !isUp(status, member)).map((member) => member.id);

function describeQuorum(status, isHealthy) {
  const { voters, up, needed, spare } = quorum(status), silent = silentOf(status);
  const count = `${silent.length > 0 ? `No answer from ${silent.join(", ")}. ` : ""}Reachable voters: ${up} of ${voters}.`;
  if (voters === 0) return "This node has not formed or joined a cluster.";
  if (!status.leader) return `${count} An election needs ${needed}.`;
  if (spare < 0) return `${count} A write needs ${needed}.`;
  if (voters === 1 && silent.length === 0) return "This cluster has a single voter.";
  if (spare === 0) return `${count} The next failure stops the cluster.`;
  return isHealthy ? `${count} The cluster can lose ${spare} and stay available.` : count;
}

// Returns a tone, a verdict and its reason.
function summarize(status) {
  if (monitor.error) return ["warn", "Unknown", "The figures below are the last ones received from this node."];
  // A node that is starting has none yet.
  if (!status.findings) return ["warn", "Unknown", "This node reports no findings. Run holdfastctl doctor."];
  const [first] = status.findings, { length } = status.findings, reason = describeQuorum(status, true);
  if (first && toneOf(first) === "bad") return ["bad", HEADLINES[first.code] ?? "Unhealthy", describeQuorum(status, false)];
  // The rest of the status is newer than the findings, and the verdict must not contradict it.
  if (!status.leader || silentOf(status).length > 0) return ["warn", "Degraded", reason];
  if (first) return ["warn", `Healthy, with ${length} warning${length > 1 ? "s" : ""}`, reason];
  return ["good", "Healthy", reason];
}

const findingRow = (finding) =>
  h("li", badge(finding.severity, toneOf(finding)),
    h("p", h("b", finding.node ?? "cluster"), ": ", finding.text),
    note("Remedy: ", finding.remedy));

function backupAge(reading) {
  if (!reading?.backup_continuous) return null;
  const seconds = reading.backup_point_age_seconds;
  return seconds === 0 ? "current" : reading.backup_point_revision === 0 ? "unknown" : `${span(1000 * Math.ceil(seconds))} old`;
}

export function clusterView(signal) {
  const health = h("div.verdict"), findings = h("ul.card.findings", { ariaLabel: "Findings" });
  const tiles = h("dl.tiles"), charts = h("div.columns");
  onStatus(signal, (status) => {
    const [tone, verdict, reason] = summarize(status);
    refresh(health, notice(tone, h("strong", verdict), " ", reason));
    refresh(findings, status.findings?.map(findingRow));
    refresh(tiles, facts({
      "Leader": status.leader?.id ?? "none",
      "Term": status.term,
      "Revision": h("span.unbroken", status.revision.toLocaleString("en")),
      "Apply lag": status.lag,
      "Log": size(status.log_bytes),
      "Free disk": size(status.free_bytes),
      "Backup": backupAge(monitor.reading),
    }));
    refresh(charts, CHARTS.map((one) => chart(one, monitor.points)));
  });
  return [heading("Cluster"), health, findings, tiles, card(null, memberTable(signal)), charts,
    note("The charts show this node since the page was opened, for up to five minutes.")];
}
