// Locks and leases.

import { at, call } from "./api.js";
import { spelled } from "./bytes.js";
import { ask } from "./dialog.js";
import { actions, button, card, code, h, heading, notice, prefixForm, toast } from "./dom.js";
import { span } from "./format.js";
import { pagedTable } from "./table.js";

const VALUE_BYTES = 120;

const milliseconds = (duration) => parseInt(duration, 10) * (duration.endsWith("ms") ? 1 : 1000);

function release(lock, done) {
  const act = async () => {
    await call("DELETE", at("v1/locks", spelled(lock, "lock")), { query: { token: lock.token } });
    done("Released");
  };
  ask({ title: "Release this lock?", verb: "Release", danger: true, act }, code(spelled(lock, "lock")),
    notice("warn", "The holder may still be at work. Only its fenced writes will be refused."),
    h("p", "A lease that was made for this lock ends too, with its keys."));
}

function revoke({ lease, end }, done) {
  const act = async () => {
    await call("DELETE", at("v1/leases", lease));
    done("Revoked");
  };
  ask({ title: `Revoke lease ${lease}?`, verb: "Revoke", danger: true, act },
    h("p", `Its locks are released, and its keys ${end === "detach" ? "become permanent" : "are deleted"}.`));
}

function showKeys(lease) {
  const identify = (record) => spelled(record, "key"), columns = { Key: (record) => code(identify(record)) };
  const keys = pagedTable({ path: at("v1/leases", lease), member: "keys", empty: "It has no keys.", identify, columns });
  ask({ title: `Lease ${lease}`, cancel: "Close" }, keys.element);
}

const leaseButton = ({ lease }) => button(code(lease), () => showKeys(lease), "link");

const timeLeft = ({ ttl, left }) =>
  [h("progress", { max: milliseconds(ttl), value: milliseconds(left), ariaHidden: "true" }), span(milliseconds(left))];

export function locksView(signal) {
  const locks = pagedTable({
    path: "v1/locks", member: "locks",
    empty: "No lock is held. The locks of Consul's and etcd's clients are keys of the sessions and leases below.",
    identify: (lock) => `${lock.token} ${spelled(lock, "lock")}`,
    columns: {
      Lock: (lock) => code(spelled(lock, "lock")),
      Value: (lock) => code(spelled(lock, "value", VALUE_BYTES)),
      Token: (lock) => lock.token,
      Waiters: (lock) => lock.waiters,
      Lease: leaseButton,
      Actions: (lock) => actions(button("Release", () => release(lock, done), "danger")),
    },
  });
  const leases = pagedTable({
    path: "v1/leases", member: "leases", empty: "No leases here.",
    identify: ({ lease, end }) => `${lease} ${end}`,
    columns: {
      "Lease": leaseButton,
      "Time to live": (lease) => span(milliseconds(lease.ttl)),
      "Left": timeLeft,
      "Actions": (lease) => actions(button("Revoke", () => revoke(lease, done), "danger")),
    },
  });
  const sessions = pagedTable({
    path: "v1/sessions", member: "sessions", empty: "No client of Consul has a session.",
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

  locks.keepFresh(signal);
  leases.keepFresh(signal);
  sessions.keepFresh(signal);
  return [heading("Locks and leases"), card("Locks", prefixForm("List", locks.search), locks.element), card("Leases", leases.element),
    card("Sessions", sessions.element)];
}
