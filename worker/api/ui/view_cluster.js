// The cluster as this node sees it.

import { chart } from "./chart.js";
import { card, facts, h, heading, note, notice, refresh } from "./dom.js";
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

// Returns a tone, a verdict and its reason.
function judge(status) {
  const { voters, up, needed, spare } = quorum(status);
  const down = status.members.filter((member) => !isUp(status, member)).map((member) => member.id);
  const count = `Voters in reach: ${up} of ${voters}.`;
  const margin = spare > 0 ? `The cluster can lose ${spare} and go on.` : "The next failure stops the cluster.";
  if (monitor.error) return ["warn", "Unknown", "The figures below are the last that this node has sent."];
  if (status.problem) return ["bad", "Not in a cluster", status.problem];
  if (status.quarantined) return ["bad", "Quarantined", status.quarantined];
  if (status.disputed) return ["bad", "Disputed", `The states of the voters differ at index ${status.disputed}.`];
  if (status.full) return ["bad", "Disk full", "This node accepts no writes."];
  if (voters === 0) return ["warn", "No cluster yet", "This node has not formed or joined one."];
  if (!status.leader) return ["bad", "No leader", `${count} An election needs ${needed}.`];
  if (spare < 0) return ["bad", "No quorum in reach", `${count} A write needs ${needed}.`];
  if (down.length > 0) return ["warn", "Degraded", `No answer from ${down.join(", ")}. ${count} ${margin}`];
  return ["good", "Healthy", voters === 1 ? "This cluster has a single voter." : `${count} ${margin}`];
}

const BACKUP_AGE_MOST_S = 120;

// Returns the tile and the notices of the continuous backup.
function backupOf(reading) {
  if (!reading?.backup_continuous) return [{}, []];
  const seconds = reading.backup_point_age_seconds, age = span(1000 * Math.ceil(seconds));
  const text = seconds === 0 ? "current" : reading.backup_point_revision === 0 ? "unknown" : `${age} old`;
  return [{ "Backup": text }, seconds > BACKUP_AGE_MOST_S ? [`The continuous backup lacks the writes of the last ${age}.`] : []];
}

export function clusterView(signal) {
  const health = h("div.stack"), tiles = h("dl.tiles"), charts = h("div.columns");
  onStatus(signal, (status) => {
    const [tone, verdict, reason] = judge(status), [backup, backupWarnings] = backupOf(monitor.reading);
    refresh(health, notice(tone, h("strong", verdict), " ", reason),
      [...status.warnings, ...backupWarnings].map((text) => notice("warn", text)));
    refresh(tiles, facts({
      "Leader": status.leader?.id ?? "none",
      "Term": status.term,
      "Revision": h("span.unbroken", status.revision.toLocaleString("en")),
      "Apply lag": status.lag,
      "Log": size(status.log_bytes),
      "Free disk": size(status.free_bytes),
      ...backup,
    }));
    refresh(charts, CHARTS.map((one) => chart(one, monitor.points)));
  });
  return [heading("Cluster"), health, tiles, card(null, memberTable(signal)), charts,
    note("The charts show this node since the page was opened, for up to five minutes.")];
}
