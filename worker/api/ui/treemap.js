// A treemap of two levels: the area of each tile is in proportion to its bytes.

import { fill, h } from "./dom.js";
import { size } from "./format.js";
import { styled } from "./shares.js";

// In pixels. LABEL and GAP match shares.css.
const LABEL = 24, GAP = 2;
const VISIBLE = { width: 3, height: 3 };
const LABELLED = { width: 44, height: 22 }; // a smaller tile has no label
const NESTED = { width: 96, height: 72 }; // a smaller tile shows no tiles inside

const bytesOfAll = (items) => items.reduce((sum, item) => sum + item.bytes, 0);

// Fills a box with rows of tiles that are nearly square (Bruls, Huizing and van Wijk, "Squarified treemaps", 2000).
// Returns a box for each item, in their order. The items should come largest first, and none may be empty.
export function squarify(items, { x, y, width, height }) {
  const boxes = [], scale = (width * height) / bytesOfAll(items);
  for (let first = 0; first < items.length; ) {
    const side = Math.min(width, height), upright = width >= height;
    const thickness = (row) => (bytesOfAll(row) * scale) / side;
    const worstAspect = (row) => Math.max(...row.map(({ bytes }) => (bytes * scale) / thickness(row) ** 2).map((ratio) => Math.max(ratio, 1 / ratio)));
    let end = first + 1, along = 0;
    while (end < items.length && worstAspect(items.slice(first, end + 1)) <= worstAspect(items.slice(first, end))) end++;
    const row = items.slice(first, end), across = thickness(row);
    for (const { bytes } of row) {
      const length = (bytes * scale) / across;
      boxes.push(upright ? { x, y: y + along, width: across, height: length } : { x: x + along, y, width: length, height: across });
      along += length;
    }
    if (upright) [x, width] = [x + across, width - across];
    else [y, height] = [y + across, height - across];
    first = end;
  }
  return boxes;
}

const fits = (box, least) => box.width >= least.width && box.height >= least.height;

function tile(item, box, classes) {
  if (!fits(box, VISIBLE)) return null;
  const label = fits(box, LABELLED) && h("span", h("bdi", item.label), item.mark?.(), h("small", size(item.bytes)));
  return styled(h(`a.${classes}`, { ...(item.href && { href: item.href }), title: item.title, tabIndex: -1 }, label), {
    left: `${box.x}px`, top: `${box.y}px`, width: `${box.width - GAP}px`, height: `${box.height - GAP}px`,
  });
}

function tiles(items, area) {
  return squarify(items, area).map((box, i) => {
    const item = items[i];
    if (item.parts.length === 0 || !fits(box, NESTED)) return tile(item, box, item.tone);
    const inside = { x: box.x + 2 * GAP, y: box.y + LABEL, width: box.width - 4 * GAP, height: box.height - LABEL - 2 * GAP };
    return [tile(item, box, `${item.tone}.outer`), squarify(item.parts, inside).map((part, j) => tile(item.parts[j], part, `${item.tone}.inner`))];
  });
}

// An item has bytes, label, title, tone, `parts` (items inside it), and perhaps href and mark(), which makes a badge.
// The picture is for the eye and the pointer, so show the same in a list. It follows its size until the signal.
export function treemap(items, signal) {
  const map = h("figure.treemap", { ariaHidden: "true" });
  const observer = new ResizeObserver(() => {
    if (map.clientWidth > 0) fill(map, tiles(items, { x: 0, y: 0, width: map.clientWidth + GAP, height: map.clientHeight + GAP }));
  });
  observer.observe(map);
  signal.addEventListener("abort", () => observer.disconnect());
  return map;
}
