// The members: add, remove, hand leadership over.

import { at, call } from "./api.js";
import { spelled } from "./bytes.js";
import { ask } from "./dialog.js";
import { actions, badge, button, card, code, field, h, heading, input, note, notice, refresh, toast } from "./dom.js";
import { span } from "./format.js";
import { monitor, onStatus } from "./monitor.js";
import { isUp, quorum } from "./quorum.js";
import { table } from "./table.js";

// The address comes from another node, and must not be a javascript: URL.
export const pageLink = ({ id, http }, view = "") => (/^https?:\/\//.test(http) ? h("a", { href: `${http}/ui/${view}` }, id) : id);

function roleOf(member) {
  if (member.leader) return badge("leader", "accent");
  const follows = member.role === "voter" && monitor.status.leader && isUp(monitor.status, member);
  return badge(follows ? "follower" : member.role);
}

function stateOf(member) {
  if (monitor.error) return badge("unknown");
  return isUp(monitor.status, member) ? badge("up", "good") : badge("unreachable", "bad");
}

const COLUMNS = {
  Node: (m) => (m.id === monitor.status.node ? [h("b", m.id), h("span.note", " this node")] : h("b", pageLink(m))),
  Role: roleOf,
  State: stateOf,
  Lag: (m) => m.lag?.toLocaleString("en") ?? "–",
  Heard: (m) => (m.leader || m.contact_ms == null ? "–" : `${span(m.contact_ms)} ago`),
  Peer: (m) => code(m.peer),
  Version: (m) => m.version || "–",
};

const PLACEMENT_COLUMNS = { Priority: (m) => String(m.priority ?? "–"), Zone: (m) => m.zone ?? "–" };
const isPlaced = (m) => m.zone || (m.priority ?? 1) !== 1;

export function memberTable(signal, moreColumns) {
  const [plain, placed] = [{}, PLACEMENT_COLUMNS].map((placement) =>
    table({ columns: { ...COLUMNS, ...placement, ...moreColumns }, identify: (m) => m.id + m.incarnation, empty: "No members yet." }));
  const hint = note();
  let rows = plain;
  onStatus(signal, ({ members, leader, node }) => {
    const wanted = members.some(isPlaced) ? placed : plain;
    if (wanted !== rows) rows.element.replaceWith(wanted.element);
    rows = wanted;
    rows.show(members);
    refresh(hint, leader && leader.id !== node && ["Only the leader knows each member’s lag: see ", pageLink(leader), "."]);
  });
  return [rows.element, hint];
}

function add() {
  const id = input({ required: true }), peer = input({ required: true, placeholder: "HOST:PORT" }), http = input();
  const act = async () => {
    await call("POST", "v1/members", { json: { id: id.value, peer: peer.value, http: http.value || undefined } });
    toast(`Added ${id.value}`);
  };
  ask({ title: "Add a member", verb: "Add", act },
    note("The node must be running with an empty data directory. It becomes a voter when it has caught up."),
    field("Name", id), field("Peer address", peer), field("HTTP address (optional)", http));
}

function removalWarning(id) {
  const { voters, up, needed, spare } = quorum(monitor.status, id);
  const count = `Reachable voters afterwards: ${up} of ${voters}; a write needs ${needed}.`;
  if (spare < 0) return notice("bad", h("strong", "The quorum would be lost."), " ", count);
  return spare === 0 ? notice("warn", `${count} The next failure would stop the cluster.`) : note(count);
}

function remove(member) {
  const act = async () => {
    await call("DELETE", at("v1/members", spelled(member, "id")));
    toast(`Removed ${member.id}`);
  };
  ask({ title: `Remove ${member.id}?`, verb: "Remove", danger: true, act },
    h("p", "A removed node can rejoin only with an empty data directory."), removalWarning(member.id),
    member.id === monitor.status.node && note("It serves this page. Continue in another member’s web UI."));
}

function transfer({ id, priority }) {
  const [best] = monitor.status.members.filter((m) => m.role === "voter" && m.priority > (priority ?? 1)).sort((a, b) => b.priority - a.priority);
  const act = async () => toast(`${(await call("POST", "v1/leader", { json: { id } })).leader.id} leads now`);
  ask({ title: `Make ${id} the leader?`, verb: "Transfer", act }, h("p", "Writes pause briefly during the election."),
    best && notice("warn", `This will not last. ${best.id} has a higher priority, and takes over once it has been healthy for a while, by default a minute.`));
}

const memberActions = (m) => actions(
  !m.leader && m.role === "voter" && isUp(monitor.status, m) && button("Make leader", () => transfer(m)),
  button("Remove", () => remove(m), "danger"));

export const membersView = (signal) =>
  [heading("Members", button("Add member", add, "primary")), card(null, memberTable(signal, { Actions: memberActions }))];
