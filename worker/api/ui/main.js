// The frame of the page: navigation, signing in, the theme.

import { dropStoredToken, hasToken, setToken } from "./api.js";
import { authorName, authorOf, authorText } from "./byline.js";
import { spelled } from "./bytes.js";
import { whoami } from "./caller.js";
import { ask } from "./dialog.js";
import { fill, h, notice, refresh } from "./dom.js";
import { moment } from "./format.js";
import { monitor, startMonitor } from "./monitor.js";
import { finishSignOn } from "./sign_on.js";
import { accessView } from "./view_access.js";
import { clientsView } from "./view_clients.js";
import { clusterView } from "./view_cluster.js";
import { keysView } from "./view_keys.js";
import { locksView } from "./view_locks.js";
import { membersView } from "./view_members.js";
import { askToSignIn, signInView } from "./view_sign_in.js";
import { usageView } from "./view_usage.js";
import { watchView } from "./view_watch.js";

// view(signal, parameters) returns its elements. The signal ends whatever it has started.
const VIEWS = [
  { hash: "#cluster", title: "Cluster", view: clusterView },
  { hash: "#keys", title: "Keys", view: keysView },
  { hash: "#watch", title: "Watch", view: watchView },
  { hash: "#locks", title: "Locks", view: locksView },
  { hash: "#members", title: "Members", view: membersView },
  { hash: "#access", title: "Access", view: accessView },
  { hash: "#usage", title: "Usage", view: usageView },
  { hash: "#clients", title: "Clients", view: clientsView },
];

const find = (selector) => document.querySelector(selector);
const waitingView = () => h("p.empty", "Connecting…");
const standIn = () => (monitor.error?.status === 401 ? signInView : monitor.status ? null : waitingView);

let life, shownStandIn, callerShowings = 0;

function showView() {
  const [hash, query] = location.hash.split("?");
  const chosen = VIEWS.find((row) => row.hash === hash) ?? VIEWS[0];
  life?.abort();
  life = new AbortController();
  shownStandIn = standIn();
  document.title = `${chosen.title} · Holdfast`;
  for (const link of find("nav").children) link.ariaCurrent = link.hash === chosen.hash ? "page" : null;
  fill(find("main"), (shownStandIn ?? chosen.view)(life.signal, new URLSearchParams(query)));
  scrollTo(0, 0);
  (find(".sign-in input") ?? find("main")).focus({ preventScroll: true });
}

// Nothing waits for this, because a cluster without a leader does not answer it.
async function showCaller() {
  const showing = ++callerShowings, caller = hasToken() && !standIn() ? await whoami() : {};
  if (showing !== callerShowings) return;
  const name = spelled(caller, "name"), until = caller.expires ? ` until ${moment(caller.expires)}` : "";
  const person = caller.by_issuer && authorOf(caller), title = `Signed in as ${person ? `${authorText(person)}, with the rights of ` : ""}${name}${until}`;
  refresh(find("#caller"), person ? h("div", { title }, authorName(person), h("b.note", name)) : name && h("b", { title }, name));
}

// Without access control there is nothing to sign in to. A node that refuses its status has signInView() instead.
function showSession() {
  const label = hasToken() ? "Sign out" : monitor.status?.access && "Sign in";
  refresh(find("#session"), label);
  find("#session").hidden = !label;
  showCaller();
}

function showConnection() {
  const { status, error } = monitor;
  if (error?.status === 401) dropStoredToken();
  showSession();
  refresh(find("#node"), status?.node);
  refresh(find("#offline"), error && error.status !== 401 && notice("bad", error.message));
  if (standIn() !== shownStandIn) showView();
}

function beginSession() {
  startMonitor();
  showSession();
  showView();
}

function switchTheme() {
  const { dataset } = document.documentElement;
  const dark = dataset.theme ? dataset.theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  dataset.theme = dark ? "light" : "dark";
}

function onKey(event) {
  const typing = event.target.closest("input, textarea, select, [contenteditable]");
  if (event.ctrlKey || event.altKey || event.metaKey || typing || find("dialog")) return;
  if (event.key === "/") find("[type=search]")?.focus();
  else if (VIEWS[event.key - 1]) location.hash = VIEWS[event.key - 1].hash;
  else return;
  event.preventDefault();
}

fill(find("nav"), VIEWS.map(({ hash, title }, i) => h("a", { href: hash, title: `Shortcut: ${i + 1}` }, title)));
find("#theme").onclick = switchTheme;
find("#session").onclick = () => (hasToken() ? setToken("") : askToSignIn());
monitor.addEventListener("change", showConnection);
addEventListener("hashchange", () => {
  find("dialog")?.close();
  showView();
});
addEventListener("keydown", onKey);
fill(find("main"), waitingView());
finishSignOn().catch((error) => ask({ title: "The sign-in has failed", cancel: "Close" }, notice("bad", error.message))).then(() => {
  addEventListener("token", beginSession);
  beginSession();
});
