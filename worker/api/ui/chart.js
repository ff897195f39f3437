// A line chart of the monitor's points.

import { card, h } from "./dom.js";
import { span } from "./format.js";

const WIDTHS_MS = [10_000, 30_000, 60_000, 120_000, 300_000];

function svg(tag, attributes, ...children) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...children);
  return element;
}

function roundUp(n) {
  const power = 10 ** Math.floor(Math.log10(n));
  return [1, 2, 3, 4, 6, 8, 10].find((step) => step * power >= n) * power;
}

// A missing value leaves a gap. "h0" makes a dot of a value between two gaps.
const pathOf = (points, name, x, y) => points.map((point, i) =>
  point[name] == null ? "" : `${points[i - 1]?.[name] == null ? "M" : "L"}${x(point.time)} ${y(point[name])}h0`).join("");

// `lines` maps members of the points to their labels.
export function chart({ title, lines, format }, points) {
  const names = Object.keys(lines), last = points.at(-1);
  const top = roundUp(Math.max(1, ...points.flatMap((point) => names.map((name) => point[name] ?? 0))));
  const width = WIDTHS_MS.find((ms) => ms >= last.time - points[0].time);
  const x = (time) => 100 - (100 * (last.time - time)) / width, y = (value) => 100 - (100 * value) / top;
  const legend = names.map((name, i) => h(`span.line${i}`, lines[name], h("b", last[name] == null ? "–" : format(last[name]))));
  return card(null,
    h("div.bar", h("h2", title), h("div.legend", legend)),
    h("div.chart", { ariaHidden: "true" },
      h("div.scale", [top, top / 2, 0].map((value) => h("span", format(value)))),
      svg("svg", { viewBox: "0 0 100 100", preserveAspectRatio: "none" },
        svg("path", { class: "rule", d: "M0 0H100M0 50H100M0 100H100" }),
        ...names.map((name, i) => svg("path", { class: `line${i}`, d: pathOf(points, name, x, y) })).reverse()),
      h("div.bar", h("span", `${span(width)} ago`), h("span", "now"))));
}
