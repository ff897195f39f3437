// Locks and leases.

import { at, call } from "./api.js";
import { spelled } from "./bytes.js";
import { ask } from "./dialog.js";
import { actions, badge, button, card, code, h, heading, note, notice, prefixForm, refresh, toast } from "./dom.js";
import { span } from "./format.js";
import { listLocks } from "./lock_list.js";
import { pagedTable } from "./table.js";

const VALUE_BYTES = 120;
const KEYS_AT_END = { delete: "are deleted", detach: "become permanent", unknown: "are deleted, unless its client chose to keep them" };

const milliseconds = (duration) => parseInt(duration, 10) * (duration.endsWith("ms") ? 1 : 1000);

function release(lock, done) {
  const act = async () => {
    await call("DELETE", at("v1/locks", spelled(lock, "lock")), { query: { token: lock.token } });
    done("Released");
  };
  ask({ title: "Release this lock?", verb: "Release", danger: true, act }, code(spelled(lock, "lock")),
    notice("warn", "The holder may still be running. Only its writes with a fencing token will be rejected."),
    h("p", "If a lease was created for this lock, it is revoked and its keys are deleted."));
}

function revoke({ lease, end = "delete" }, done) {
  const act = async () => {
    await call("DELETE", at("v1/leases", lease));
    done("Revoked");
  };
  ask({ title: `Revoke lease ${lease}?`, verb: "Revoke", danger: true, act },
    h("p", `Its locks are released, and its keys ${KEYS_AT_END[end]}.`));
}

function showKeys(lease) {
  const identify = (record) => spelled(record, "key"), columns = { Key: (record) => code(identify(record)) };
  const keys = pagedTable({ path: at("v1/leases", lease), member: "keys", empty: "It has no keys.", identify, columns });
  ask({ title: `Lease ${lease}`, cancel: "Close" }, keys.element);
}

const leaseButton = ({ lease }) => button(code(lease), () => showKeys(lease), "link");

const timeLeft = ({ ttl, left }) =>
  [h("progress", { max: milliseconds(ttl), value: milliseconds(left), ariaHidden: "true" }), span(milliseconds(left))];

function describeHolder(lock) {
  if (!lock.api) return code(spelled(lock, "value", VALUE_BYTES));
  const session = lock.session && spelled(lock.session, "name", VALUE_BYTES);
  return session ? ["session ", code(session)] : ["key ", code(spelled(lock, "key", VALUE_BYTES))];
}

// A key does not say what the end of its lease does to it.
const endButton = (lock, done) =>
  lock.api ? button("Revoke", () => revoke({ lease: lock.lease, end: "unknown" }, done), "danger") : button("Release", () => release(lock, done), "danger");

function locksCard(signal, done) {
  const caveat = h("div");
  let list;

  function search(prefix) {
    list?.stop();
    refresh(caveat, h("p.note.late", "Searching the keys for etcd and Consul locks…"));
    list = listLocks(prefix, signal, (text) => {
      refresh(caveat, text && notice("warn", text));
      locks.reload();
    });
  }

  search("");
  const locks = pagedTable({
    read: (query) => list.read(query), member: "locks", empty: "No locks found.",
    identify: (lock) => `${lock.token} ${lock.lease} ${lock.key} ${spelled(lock, "lock")}`,
    columns: {
      Lock: (lock) => code(spelled(lock, "lock")),
      API: (lock) => badge(lock.api ?? "v1"),
      Holder: describeHolder,
      Token: (lock) => lock.token,
      Waiters: (lock) => lock.waiters,
      Lease: leaseButton,
      Actions: (lock) => actions(endButton(lock, done)),
    },
  });
  const form = prefixForm("List", (prefix) => {
    search(prefix);
    locks.search(prefix);
  });
  locks.keepFresh(signal);
  return { element: card("Locks", form, caveat, locks.element), reload: () => search(list.prefix) };
}

const readLeases = (query) => call("GET", "v1/leases", { query: { ...query, verbose: 1 } });

function describeKeys(lease) {
  const count = lease.key_count;
  if (count === undefined) return note("no permission");
  if (count === 0) return note("none");
  return [code(spelled(lease, "key", VALUE_BYTES)), count > 1 && ` and ${(count - 1).toLocaleString("en")} more`];
}

function describeOwner(lease) {
  const owner = spelled(lease, "owner");
  return owner ? code(owner) : note(lease.owner_deleted ? "a deleted principal" : "none");
}

export function locksView(signal) {
  const locks = locksCard(signal, done);
  const leases = pagedTable({
    read: readLeases, member: "leases", empty: "No leases here.",
    identify: ({ lease, end }) => `${lease} ${end}`,
    columns: {
      "Lease": leaseButton,
      "First key": describeKeys,
      "Owner": describeOwner,
      "Time to live": (lease) => span(milliseconds(lease.ttl)),
      "Left": timeLeft,
      "Actions": (lease) => actions(button("Revoke", () => revoke(lease, done), "danger")),
    },
  });
  const sessions = pagedTable({
    path: "v1/sessions", member: "sessions", empty: "There are no Consul sessions.",
    identify: ({ lease }) => lease,
    columns: {
      Name: (session) => code(spelled(session, "name", VALUE_BYTES)),
      Node: (session) => code(spelled(session, "node", VALUE_BYTES)),
      Lease: leaseButton,
    },
  });

  function done(text) {
    toast(text);
    locks.reload();
    leases.reload();
    sessions.reload();
  }

  leases.keepFresh(signal);
  sessions.keepFresh(signal);
  return [heading("Locks and leases"), locks.element, card("Leases", leases.element), card("Sessions", sessions.element)];
}
