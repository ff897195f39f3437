// Writes a tree as indented lines, much like YAML.
//
// A node has a `name`, which is null in a list, and `children` or `text`. With neither, only the size of its `bytes` is shown, and
// not even that if it is `hidden`. A node that is `unset` is left out, unless a comparison needs it.

import { equal } from "./bytes.js";
import { count } from "./format.js";

const indented = (lines) => lines.map((line) => `  ${line}`);

// Returns a function that gives the next of these nodes with a name.
function matcherOf(nodes) {
  const waiting = Map.groupBy(nodes.toReversed(), (node) => node.name);
  return (name) => waiting.get(name)?.pop();
}

function summaryOf(node, earlier) {
  const changed = node.bytes && earlier?.bytes && !equal(node.bytes, earlier.bytes);
  return `(${node.hidden ? "hidden" : count(node.bytes.length, "byte")}${changed ? ", changed" : ""})`;
}

function linesOfNode(node, other, isLater) {
  const label = node.name === null ? "-" : `${node.name}:`;
  if (node.children) {
    const lines = linesOfNodes(node.children, other?.children, isLater);
    if (lines.length === 0) return [`${label} {}`];
    return node.name === null ? [`- ${lines[0]}`, ...indented(lines.slice(1))] : [label, ...indented(lines)];
  }
  if (node.text === undefined) return [`${label} ${summaryOf(node, isLater ? other : undefined)}`];
  if (!node.text.includes("\n")) return [`${label} ${node.text || '""'}`];
  return [`${label} ${node.text.endsWith("\n") ? "|" : "|-"}`, ...indented(node.text.replace(/\n$/, "").split("\n"))];
}

function linesOfNodes(nodes, others, isLater) {
  const match = matcherOf(others ?? []);
  return nodes.flatMap((node) => {
    const other = match(node.name);
    // An empty field that the other side lacks may be the whole difference, as with `emptyDir: {}`.
    return node.unset && (other || !others) ? [] : linesOfNode(node, other, isLater);
  });
}

export const outline = (nodes) => linesOfNodes(nodes).join("\n");

// Returns the outlines of two trees, for a comparison. Either may be null. What the later one does not show, it marks if it has changed.
export const outlines = (earlier, later) => [linesOfNodes(earlier ?? [], later, false), linesOfNodes(later ?? [], earlier, true)].map((lines) => lines.join("\n"));
