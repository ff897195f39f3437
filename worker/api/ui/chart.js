// Charts over time: lines of the monitor's points, and stacked columns.

import { card, h } from "./dom.js";
import { span } from "./format.js";

const WIDTHS_MS = [10_000, 30_000, 60_000, 120_000, 300_000];
const COLUMN_FILL = 0.9; // the rest is the gap to the next column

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

// The axes around `shapes`, which are drawn in a square of 100 by 100.
const plot = (top, widthMs, format, shapes) => h("div.chart", { ariaHidden: "true" },
  h("div.scale", [top, top / 2, 0].map((value) => h("span", format(value)))),
  svg("svg", { viewBox: "0 0 100 100", preserveAspectRatio: "none" }, svg("path", { class: "rule", d: "M0 0H100M0 50H100M0 100H100" }), ...shapes),
  h("div.bar", h("span", `${span(widthMs)} ago`), h("span", "now")));

// `lines` maps members of the points to their labels.
export function chart({ title, lines, format }, points) {
  const names = Object.keys(lines), last = points.at(-1);
  const top = roundUp(Math.max(1, ...points.flatMap((point) => names.map((name) => point[name] ?? 0))));
  const width = WIDTHS_MS.find((ms) => ms >= last.time - points[0].time);
  const x = (time) => 100 - (100 * (last.time - time)) / width, y = (value) => 100 - (100 * value) / top;
  const legend = names.map((name, i) => h(`span.line${i}`, lines[name], h("b", last[name] == null ? "–" : format(last[name]))));
  return card(null,
    h("div.bar", h("h2", title), h("div.legend", legend)),
    plot(top, width, format, names.map((name, i) => svg("path", { class: `line${i}`, d: pathOf(points, name, x, y) })).reverse()));
}

// Each column has the time at which it ends, its length `ms`, and `parts` from the bottom up. Those have a value and a class `tone`.
export function stackedChart(columns, format) {
  const height = ({ parts }) => parts.reduce((sum, part) => sum + part.value, 0), end = columns.at(-1).time;
  const top = roundUp(Math.max(1, ...columns.map(height)));
  const width = WIDTHS_MS.slice(1).find((ms) => ms >= end - columns[0].time + columns[0].ms) ?? WIDTHS_MS.at(-1);
  return plot(top, width, format, columns.flatMap(({ time, ms, parts }) => {
    let y = 100;
    return parts.filter(({ value }) => value > 0).map(({ value, tone }) => {
      y -= (100 * value) / top;
      return svg("rect", { class: tone, x: 100 - (100 * (end - time + ms)) / width, y, width: (100 * COLUMN_FILL * ms) / width, height: (100 * value) / top });
    });
  }));
}
