// Checks of arguments, for callers without a compiler. A misspelt condition must not make a write unconditional.

export function checkNames(object: object, names: readonly string[], what = "the options"): void {
  if (typeof object !== "object" || object === null) throw new TypeError(`${what} must be an object`);
  const unknown = Object.keys(object).find((name) => !names.includes(name));
  if (unknown !== undefined) throw new TypeError(`${what} cannot have "${unknown}", only ${names.join(", ")}`);
  for (const [name, value] of Object.entries(object)) {
    if (value instanceof Promise) throw new TypeError(`${name} is a Promise; await it first`);
    if (name === "ifRevision" && value === undefined) throw new TypeError("ifRevision is undefined; pass 0 if the key must be absent");
  }
}

export function checkDuration(ms: number, what: string, least: number, most = Infinity): number {
  if (typeof ms !== "number") throw new TypeError(`${what} must be a number of milliseconds`);
  if (!(ms >= least && ms <= most)) throw new RangeError(`${what} must be from ${least} to ${most} milliseconds, not ${ms}`);
  return ms;
}

const LONGEST_MS = 366 * 86_400_000;

export const checkTimeout = (ms: number): number => checkDuration(ms, "timeout", 1, LONGEST_MS);
export const checkTtl = (ms: number): number => checkDuration(ms, "ttl", 1000, LONGEST_MS);

export function checkInteger(value: number, what: string, least = 0): number {
  if (typeof value !== "number") throw new TypeError(`${what} must be a number`);
  if (!Number.isSafeInteger(value) || value < least) throw new RangeError(`${what} must be an integer from ${least} to 2^53-1, not ${value}`);
  return value;
}

/** A number would have been rounded before it got here. */
export function checkBigint(value: bigint, what: string): bigint {
  if (typeof value !== "bigint") throw new TypeError(`${what} must be a bigint`);
  return value;
}

export function checkHeader(value: string, what: string): string {
  if (typeof value !== "string" || !/^[\t -~\x80-\xff]+$/.test(value)) throw new TypeError(`${what} must be a non-empty string that fits in a header`);
  return value;
}
