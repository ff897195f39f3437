// Turns the fields of an object of Kubernetes into a tree of nodes (outline.js). Any bytes give a tree of bounded depth and size.

import { decode, spell, utf8 } from "./bytes.js";
import { indent } from "./json.js";
import { namesOfType } from "./kubernetes_names.js";
import { readMessage } from "./protobuf.js";

const DEPTH_MAX = 24;
const LINES_MAX = 20_000;
const NAME_BYTES_MAX = 320; // a label's name has up to 317
const SECONDS_MAX = 253_402_300_799n; // the end of the year 9999
const LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration";
const NOTHING = { delimited: true, bytes: new Uint8Array() };

export const nameOf = (bytes) => spell(bytes.subarray(0, NAME_BYTES_MAX)) + (bytes.length > NAME_BYTES_MAX ? "…" : "");
export const fieldOf = (fields, number) => fields.find((field) => field.number === number) ?? NOTHING;

// `walk` is { depth, budget }. All levels share the budget, which has the `lines` that are left.
const newWalk = () => ({ depth: 0, budget: { lines: LINES_MAX } });
const deeper = ({ depth, budget }) => ({ depth: depth + 1, budget });

function spend({ budget }, lines) {
  if (lines > budget.lines) return false;
  budget.lines -= lines;
  return true;
}

// Returns null if the bytes are no message, or beyond the limits.
function fieldsOf(bytes, walk) {
  if (walk.depth >= DEPTH_MAX) return null;
  const { fields, whole } = readMessage(bytes, walk.budget.lines);
  return whole && spend(walk, fields.length) ? fields : null;
}

// Returns null if the bytes are no text, or have too many lines.
function textOf(name, bytes, walk) {
  const stored = decode(bytes);
  if (stored === null || /(?![\t\n\r])\p{Cc}/u.test(stored)) return null;
  const text = (name === LAST_APPLIED && indent(stored)) || stored;
  return spend(walk, text.split("\n", LINES_MAX + 2).length - 1) ? { text } : null;
}

function timeOf(fields) {
  const [seconds, nanoseconds] = [1, 2].map((number) => fieldOf(fields, number).integer ?? 0n);
  if (seconds < 0 || seconds > SECONDS_MAX || nanoseconds < 0 || nanoseconds >= 1e9) return null;
  const fraction = `.${`${nanoseconds}`.padStart(9, "0")}`.replace(/\.?0*$/, "");
  return { text: new Date(Number(seconds) * 1000).toISOString().replace(".000", fraction) };
}

// The small messages that Kubernetes shows as one word. Each gives null for fields that do not fit.
const WORDS = {
  time: timeOf,
  quantity: (fields) => ({ text: nameOf(fieldOf(fields, 1).bytes) }),
  intOrText: (fields) => ({ text: fieldOf(fields, 1).integer ? nameOf(fieldOf(fields, 3).bytes) : `${fieldOf(fields, 2).integer ?? 0}` }),
};

function messageOf(bytes, type, walk) {
  const fields = fieldsOf(bytes, walk);
  if (!fields) return null;
  return WORDS[type] ? WORDS[type](fields) : { children: nodesOf(fields, namesOfType(type), deeper(walk)) };
}

// Returns the `text` or the `children` of a field, or null if only its size can be shown.
function contentOf(name, { integer, delimited, bytes }, type, walk) {
  if (integer !== undefined) return { text: `${type === "bool" ? integer !== 0n : integer}` };
  if (bytes.length === 0) return { text: "" };
  if (!delimited || type === "bytes") return null;
  if (type === "text") return textOf(name, bytes, walk);
  if (type !== "any") return messageOf(bytes, type, walk);
  // Text and messages look alike. Most messages begin with their field 1, whose tag is a newline; few texts do.
  return (bytes[0] === 0x0a ? null : textOf(name, bytes, walk)) ?? messageOf(bytes, type, walk) ?? textOf(name, bytes, walk);
}

const nodeOf = (name, field, type, walk) => ({ name, bytes: field.bytes, ...contentOf(name, field, type, walk) });

function entryOf(field, type, walk) {
  const pair = field.delimited && fieldsOf(field.bytes, walk);
  return pair ? nodeOf(nameOf(fieldOf(pair, 1).bytes), fieldOf(pair, 2), type, deeper(walk)) : { name: "?", bytes: field.bytes };
}

function nodesOf(fields, names, walk) {
  return [...Map.groupBy(fields, (field) => field.number)].flatMap(([number, alike]) => {
    const { name = `${number}`, type = "any", isList, isMap, zeroIsUnset } = names?.get(number) ?? {};
    if (isMap) return { name, children: alike.map((field) => entryOf(field, type, walk)) };
    if (isList) return { name, children: alike.map((field) => nodeOf(null, field, type, walk)) };
    const isUnset = ({ bytes, integer }) => alike.length === 1 && (bytes.length === 0 || (zeroIsUnset && integer === 0n));
    return alike.map((field) => ({ ...nodeOf(name, field, type, walk), unset: isUnset(field) }));
  });
}

// `names` are those of kubernetes_names.js. Returns null if the bytes are no message, or have too many fields.
export function treeOfMessage(bytes, names) {
  const walk = newWalk(), fields = fieldsOf(bytes, walk);
  return fields && nodesOf(fields, names, deeper(walk));
}

function nodeOfJson(name, value, walk) {
  if (typeof value !== "object" || value === null) return nodeOf(name, { delimited: true, bytes: utf8(`${value}`) }, "text", walk);
  const members = Object.entries(value);
  if (name === "fieldsV1" || walk.depth >= DEPTH_MAX || !spend(walk, members.length)) return { name, text: "…" };
  return { name, children: members.map(([key, member]) => nodeOfJson(Array.isArray(value) ? null : nameOf(utf8(key)), member, deeper(walk))) };
}

// Returns null if the object has too many members.
export const treeOfJson = (object) => nodeOfJson(null, object, newWalk()).children ?? null;
