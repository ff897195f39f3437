// The parts with which the views "Usage" and "Clients" show shares of a whole.

import { h } from "./dom.js";

// The number of colours in shares.css. What has none of its own is grey.
export const TONES = 8;
export const toneOf = (index) => (index >= 0 && index < TONES ? `tone${index}` : "toneless");

// The page's policy forbids style attributes, so sizes are set through the DOM.
export function styled(element, style) {
  Object.assign(element.style, style);
  return element;
}

export const swatch = (tone) => h(`i.swatch.${tone}`);

// A track that is filled up to `share`. It only repeats a figure that stands beside it.
export const gauge = (share, tone) => h(`span.gauge.${tone}`, { ariaHidden: "true" }, share > 0 && styled(h("i"), { width: `${100 * Math.min(share, 1)}%` }));
