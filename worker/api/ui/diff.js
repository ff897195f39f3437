// Shows how two records of a key differ: line by line, and word by word within a changed line.

import { decode, equal, hexDump, visible } from "./bytes.js";
import { badge, code, h, note } from "./dom.js";
import { count, size } from "./format.js";
import { indent } from "./json.js";
import { kubernetesObject } from "./kubernetes.js";
import { diffArrays } from "./lib/jsdiff.js";
import { outlines } from "./outline.js";
import { exists } from "./record.js";
import { withSecret } from "./value.js";

const CONTEXT_LINES = 3;
const ROWS_MAX = 2000;
const RUN_LINES = 500; // so that a long removal leaves room for what replaces it
const RUN_CHARACTERS = 600; // of a longer run within a line, only the ends are shown
const WORDS_MAX = 400; // changed runs in one line
const DUMP_BYTES = 64 * 1024;
const PATIENCE_MS = 1000;
const END = Symbol("end");

// Returns runs { value, added, removed } that lead from the array `a` to `b`. After the deadline it does not look for the fewest.
function compare(a, b, deadline) {
  let head = 0, tail = 0, calls = 0, middle;
  const shorter = Math.min(a.length, b.length);
  while (head < shorter && a[head] === b[head]) head++;
  while (head + tail < shorter && a.at(-1 - tail) === b.at(-1 - tail)) tail++;
  const [old, fresh] = [a, b].map((items) => items.slice(head, items.length - tail));
  // jsdiff 5.0 has no limit of its own. It calls this until one array is used up, which END prevents.
  const comparator = (x, y) => {
    if (++calls % 500 === 0 && performance.now() > deadline) throw END;
    return x === y;
  };
  try {
    if (old.length > 0 && fresh.length > 0) middle = diffArrays([...old, END], [...fresh, END], { comparator });
  } catch (error) {
    if (error !== END) throw error;
  }
  middle?.at(-1).value.pop();
  middle ??= [{ value: old, removed: true }, { value: fresh, added: true }];
  return [{ value: a.slice(0, head) }, ...middle, { value: a.slice(a.length - tail) }].filter((run) => run.value.length > 0);
}

function clipped(text) {
  if (text.length <= RUN_CHARACTERS) return visible(text);
  const half = RUN_CHARACTERS / 2, gap = h("span.gap", ` … ${count(text.length - RUN_CHARACTERS, "character")} … `);
  return [visible(text.slice(0, half)), gap, visible(text.slice(-half))];
}

// Returns both lines with their changed words marked, or null if they have little in common.
function markWords(old, fresh, deadline) {
  const runs = compare(...[old, fresh].map((line) => line.match(/[\p{L}\p{N}]+|[^]/gu) ?? []), deadline);
  const changed = (run) => run.added || run.removed, common = runs.flatMap((run) => (changed(run) ? [] : run.value)).join("");
  if (runs.length > WORDS_MAX || common.trim().length * 4 < Math.min(old.trim().length, fresh.trim().length)) return null;
  const line = (other) => runs.filter((run) => !run[other]).map((run) => h(changed(run) ? "mark" : "span", clipped(run.value.join(""))));
  return [line("added"), line("removed")];
}

const notShown = (lines) => h("p.gap", `${count(lines, "more line is", "more lines are")} not shown`);

function lineRows(runs, deadline) {
  const rows = [], numbers = { old: 0, fresh: 0 };
  let omitted = 0;

  function add(tag, text, marked) {
    const [old, fresh] = [tag !== "ins" && ++numbers.old, tag !== "del" && ++numbers.fresh];
    if (rows.length < ROWS_MAX) rows.push(h(tag, h("span.number", old), h("span.number", fresh), h("code", marked ?? clipped(text))));
    else omitted++;
  }

  function addUnchanged(lines, first, last) {
    const lead = first ? 0 : CONTEXT_LINES, trail = last ? 0 : CONTEXT_LINES, skipped = lines.length - lead - trail;
    if (skipped <= CONTEXT_LINES) return lines.forEach((line) => add("div", line));
    lines.slice(0, lead).forEach((line) => add("div", line));
    if (rows.length < ROWS_MAX) rows.push(h("p.gap", count(skipped, "unchanged line")));
    numbers.old += skipped;
    numbers.fresh += skipped;
    return lines.slice(lead + skipped).forEach((line) => add("div", line));
  }

  function addChanged(tag, lines, marked) {
    const skipped = Math.max(0, lines.length - RUN_LINES);
    lines.slice(0, RUN_LINES).forEach((line, n) => add(tag, line, marked[n]));
    numbers[tag === "del" ? "old" : "fresh"] += skipped;
    if (rows.length >= ROWS_MAX) omitted += skipped;
    else if (skipped > 0) rows.push(notShown(skipped));
  }

  for (let i = 0; i < runs.length; i++) {
    if (!runs[i].added && !runs[i].removed) {
      addUnchanged(runs[i].value, i === 0, i === runs.length - 1);
      continue;
    }
    const old = runs[i].removed ? runs[i].value : [], fresh = (runs[i].added ? runs[i] : runs[i + 1]?.added && runs[++i])?.value ?? [];
    const pairs = old.slice(0, rows.length < ROWS_MAX ? Math.min(fresh.length, RUN_LINES) : 0).map((line, n) => markWords(line, fresh[n], deadline));
    addChanged("del", old, pairs.map((pair) => pair?.[0]));
    addChanged("ins", fresh, pairs.map((pair) => pair?.[1]));
  }
  return [rows, omitted > 0 && notShown(omitted)];
}

// Returns both values as text, and a remark if that is not how they are stored.
function asTexts(values) {
  const texts = values.map(decode);
  if (texts.some((text) => text === null || text.includes("\0"))) {
    const differsAt = values[0].findIndex((byte, i) => byte !== values[1][i]), from = differsAt < 0 ? values[0].length : differsAt;
    const whole = values.every((bytes) => bytes.length <= DUMP_BYTES), start = whole ? 0 : from - (from % 16);
    const remark = whole ? "Compared as hex" : `Compared as hex: ${size(DUMP_BYTES)} from the first difference`;
    return [...values.map((bytes) => hexDump(bytes.subarray(start, start + DUMP_BYTES), start)), remark];
  }
  const indented = texts.map((text) => text && indent(text));
  if (indented.includes(null) || indented[0] === indented[1]) return texts;
  return [...indented, indented.some((text, i) => text !== texts[i].trimEnd()) && "Compared as formatted JSON"];
}

// Like asTexts(), but for objects of Kubernetes it returns their outlines. Nothing that is compared with a hidden Secret is shown raw.
function asOutlines(values, objects, reveals) {
  const hides = !reveals && objects.some((object) => object?.isSecret);
  if (!hides && values.some((bytes, i) => bytes.length > 0 && !objects[i])) return asTexts(values);
  const texts = outlines(...values.map((bytes, i) => objects[i]?.tree(reveals) ?? (bytes.length > 0 ? [{ name: "value", bytes }] : null)));
  const { title } = objects[1] ?? objects[0];
  if (texts[0] !== texts[1]) return [...texts, title];
  return hides ? [...texts, `${title} differs only in what is not shown.`] : asTexts(values);
}

function textDifference([old, fresh, remark], toggle) {
  const deadline = performance.now() + PATIENCE_MS;
  // A final newline is worth a line of its own only if it is what differs.
  const ended = [old, fresh].every((text) => text === "" || text.endsWith("\n"));
  const runs = compare(...[old, fresh].map((text) => (text ? text.slice(0, ended ? -1 : undefined).split("\n") : [])), deadline);
  const lines = (how) => runs.reduce((sum, run) => sum + (run[how] ? run.value.length : 0), 0);
  const summary = note(badge(`+${lines("added")}`, "good"), " ", badge(`−${lines("removed")}`, "bad"), " ", remark);
  return [
    toggle ? h("div.bar", summary, toggle) : summary,
    h("div.diff", { tabIndex: 0, role: "group", ariaLabel: "Difference" }, lineRows(runs, deadline)),
  ];
}

function valueDifference(values) {
  if (equal(...values)) return note(values[0].length > 0 ? "The value is the same." : "The value is empty.");
  const objects = values.map(kubernetesObject), show = (reveals, toggle) => textDifference(asOutlines(values, objects, reveals), toggle);
  return objects.some((object) => object?.isSecret) ? withSecret(show) : show(false);
}

// Either record may be that of an absent key.
export function difference(before, after) {
  const changed = (title, name) => (before[name] || "") !== (after[name] || "") &&
    h("p", `${title}: `, code(before[name] || "none"), " → ", code(after[name] || "none"));
  return [
    exists(before) && exists(after) && [changed("Content type", "type"), changed("Flags", "flags"), changed("Lease", "lease")],
    valueDifference([before, after].map((record) => record.bytes ?? new Uint8Array())),
  ];
}
