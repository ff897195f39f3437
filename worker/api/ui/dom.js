// The parts that views are made of. A string always becomes a text node, never markup.

import { moment } from "./format.js";

const present = (children) => children.flat(Infinity).filter((child) => child || child === 0);

export const fill = (element, ...children) => element.replaceChildren(...present(children));

// h("p.note", { title: "…" }, "text", child). The properties are optional; empty children are left out.
export function h(selector, ...children) {
  const [tag, ...classes] = selector.split(".");
  const element = document.createElement(tag);
  const properties = children[0]?.constructor === Object ? children.shift() : {};
  element.classList.add(...classes);
  fill(element, children);
  return Object.assign(element, properties);
}

// Like fill(), but keeps the children that look the same, and with them the focus and the selection.
export function refresh(element, ...children) {
  const fresh = [...h("div", children).childNodes], old = [...element.childNodes];
  if (fresh.length !== old.length) fill(element, fresh);
  else old.forEach((node, i) => node.isEqualNode(fresh[i]) || node.replaceWith(fresh[i]));
}

export const button = (label, onclick, className = "") => h("button", { type: "button", onclick, className }, label);
export const badge = (text, tone = "plain") => h(`span.badge.${tone}`, text);
export const notice = (tone, ...text) => h(`p.notice.${tone}`, { role: "alert" }, text);
export const note = (...text) => h("p.note", text);
export const when = (time) => (time ? h("time", { dateTime: time, title: time }, moment(time)) : "time not known");
export const code = (text) => h("code", text);
export const actions = (...buttons) => h("div.actions", buttons);
export const heading = (title, ...buttons) => h("div.bar", h("h1", title), actions(buttons));
export const card = (title, ...content) => h("section.card", title && h("h2", title), content);
export const field = (label, control) => h("label", h("span", label), control);
export const select = (choices, value) => h("select", { value }, choices.map((choice) => h("option", choice)));

// A spelling checker may send what is typed to another machine.
export const input = (properties, tag = "input") =>
  h(tag, { autocomplete: "off", autocapitalize: "off", spellcheck: false, ...properties });

export const facts = (pairs) =>
  Object.entries(pairs).map(([name, value]) => value != null && h("div", h("dt", name), h("dd", value)));

export function form(selector, submit, ...content) {
  const onsubmit = (event) => {
    event.preventDefault();
    submit();
  };
  return h(selector, { onsubmit }, content);
}

export function prefixForm(label, submit, value = "") {
  const prefix = input({ type: "search", value, ariaLabel: "Prefix", placeholder: "Prefix, such as app/" });
  return form("form.search", () => submit(prefix.value), prefix, h("button", label));
}

// A long name is broken after a slash rather than within a word.
const breakable = (part) => (typeof part === "string" ? part.split(/(?<=\/)/).map((piece) => [piece, piece.endsWith("/") && h("wbr")]) : part);
export const keyName = (name) => h("code", [name].flat().map(breakable));

export const link = (href, ...content) => h("a", { href }, content);
export const linkButton = (label, href, className = "") => h("a", { href, className: `button ${className}` }, label);

// Links to the parts of a view. `parts` maps each title to its address.
export const subnav = (parts, current) => h("nav.subnav", { ariaLabel: "Parts" },
  Object.entries(parts).map(([title, href]) => h("a", { href, ariaCurrent: title === current ? "page" : null }, title)));

// Shows that `promise` is under way, and then its elements or its error.
export function loading(promise, then) {
  const place = h("div.stack", h("p.empty.late", "Loading…"));
  promise.then((content) => fill(place, content), (error) => fill(place, notice("bad", error.message))).then(then);
  return place;
}

// The arrow keys move the focus among the links in `element`.
export function withArrows(element) {
  element.addEventListener("keydown", (event) => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (!step || event.altKey || event.metaKey) return;
    const stops = [...element.querySelectorAll("[type=search], li a")];
    stops[stops.indexOf(event.target) + step]?.focus();
    event.preventDefault();
  });
  return element;
}

let toastTimer;

export function toast(text) {
  const place = document.getElementById("toast");
  fill(place, h("p", text));
  clearTimeout(toastTimer);
  toastTimer = setTimeout(() => fill(place), 3000);
}
