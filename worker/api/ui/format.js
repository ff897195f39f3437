// Quantities for people.

const SIZES = [[2 ** 40, "TiB"], [2 ** 30, "GiB"], [2 ** 20, "MiB"], [2 ** 10, "KiB"], [1, "B"]];
const SPANS = [[86_400_000, "d"], [3_600_000, "h"], [60_000, "min"], [1000, "s"], [1, "ms"]];

export const amount = (n) => n.toLocaleString("en", { maximumFractionDigits: n < 1 ? 2 : n < 100 ? 1 : 0 });

function scaled(n, units) {
  if (n == null) return "–";
  const [factor, unit] = units.find(([least]) => n >= least) ?? units.at(-1);
  return `${amount(n / factor)} ${unit}`;
}

export const count = (n, noun, nouns = `${noun}s`) => `${n.toLocaleString("en")} ${n === 1 ? noun : nouns}`;

// A share above 0 never reads "0 %", and one below 1 never "100 %".
export const percentage = (share) => (share > 0 && share < 0.01 ? "<1 %" : `${share < 1 ? Math.min(99, Math.round(100 * share)) : Math.floor(100 * share)} %`);

// In the browser's time zone. The present year is left out.
export function moment(time) {
  const date = new Date(time), year = date.getFullYear() === new Date().getFullYear() ? undefined : "numeric";
  return date.toLocaleString("en", { year, month: "short", day: "numeric", hour: "2-digit", minute: "2-digit", second: "2-digit", hourCycle: "h23" });
}

export const size = (bytes) => scaled(bytes, SIZES);
export const span = (ms) => scaled(ms, SPANS);
