// The syntax of client.conf and of token files. holdfastctl and the Python library read the same.

import { isUtf8 } from "node:buffer";
import { readFileSync, realpathSync } from "node:fs";
import { dirname } from "node:path";

export interface Endpoint {
  readonly url: string;
  readonly tls: boolean;
  readonly address: { host: string; port: number } | { socketPath: string };
}

/** A setting's text, and where it comes from. */
export interface Found {
  readonly text: string;
  readonly origin: string;
}

const SETTINGS = ["endpoints", "primary", "token_file", "tls_ca", "tls_certificate", "tls_key", "timeout", "output"];
const BLANKS = "[\\p{White_Space}\\p{Default_Ignorable_Code_Point}]*";
const QUOTATION = new RegExp(`^${BLANKS}(["'])((?:\\1\\1|(?!\\1).)*)\\1${BLANKS}(?:[#;].*)?$`, "su");
const IPV4 = /^((25[0-5]|(2[0-4]|1\d|[1-9])?\d)(\.(?!$)|$)){4}$/;
const UNIT_MS = Object.entries({
  "w week weeks": 604_800_000,
  "d day days": 86_400_000,
  "h hr hrs hour hours": 3_600_000,
  "m min mins minute minutes": 60_000,
  "s sec secs second seconds": 1000,
  "ms msec millisecond milliseconds": 1,
  "us \u00b5s \u03bcs usec": 1e-3,
  ns: 1e-6,
});
const LONGEST_MS = 366 * 86_400_000;

const trim = (text: string): string => text.replace(new RegExp(`^${BLANKS}|${BLANKS}$`, "gu"), "");
const fold = (name: string): string => trim(name).toLowerCase().replaceAll("-", "_");

/** Takes off the blanks and the straight quotation marks around it. */
export function strip(text: string): string {
  const inner = /^(["'])((?:(?!\1).)*)\1$/s.exec(trim(text))?.[2];
  return inner === undefined ? trim(text) : strip(inner);
}

/** An error has a cause only if the file cannot be read at all. */
export function readText(path: string, what: string): string {
  let bytes;
  try {
    bytes = readFileSync(path);
  } catch (cause) {
    throw new TypeError(`cannot read ${what} ${path}: ${(cause as Error).message}`, { cause });
  }
  const text = bytes.toString("utf8");
  if (isUtf8(bytes) && !text.includes("\0")) return text.replace(/^\ufeff/gm, "");
  const line = text.split("\n").findIndex((each) => each.includes("\0") || each.includes("\ufffd")) + 1;
  const advice = "convert it with iconv -f UTF-16 -t UTF-8, or with its own encoding after -f, such as WINDOWS-1252";
  throw new TypeError(`${path}: line ${line} is not UTF-8; ${advice}`);
}

function parseValue(text: string): string {
  const [, mark, quoted] = QUOTATION.exec(text) ?? [];
  if (mark && quoted !== undefined) return quoted.replaceAll(mark + mark, mark);
  return trim(text.replace(/\p{White_Space}(;|#([ \t]|$)).*/su, ""));
}

function checkValue(name: string, { text, origin }: Found): void {
  const value = strip(text);
  if (value === "") throw new TypeError(`${origin} has no value; remove the line, or comment it out`);
  if (/^[\u00ab\u2018-\u201f]/.test(value)) throw new TypeError(`${origin} begins with a typographic quotation mark; use straight ones, or none`);
  if (name !== "endpoints" && /^["']/.test(value)) throw new TypeError(`${origin} begins with a quotation mark, which must be closed at its end`);
  if (name === "output" && !/^(table|json)$/i.test(value)) throw new TypeError(`${origin}: "${value}" is not one of: table json`);
}

export function parseFile(path: string, content: string): Map<string, Found> {
  const found = new Map<string, Found>();
  let last = { name: "", indentation: 0 };
  for (const [index, line] of content.split(/\r?\n|\r$/).entries()) {
    const [place, text] = [`${path}:${index + 1}`, trim(line)];
    if (line.includes("\r")) throw new TypeError(`${path}: line ${index + 1} has a CR without an LF; convert it with mac2unix`);
    if (/^([#;]|$)/.test(text)) continue;
    const [list, indentation] = [found.get(last.name), line.indexOf(text)];
    if (list?.text.endsWith(",") && indentation > last.indentation && !SETTINGS.includes(fold(text.replace(/[=: \t].*/s, "")))) {
      found.set(last.name, { ...list, text: list.text + parseValue(line) });
      continue;
    }
    const [, typed, value = ""] = /^([^=:[][^=:]*)[=:](.*)$/s.exec(text) ?? [];
    if (!typed) throw new TypeError(`${place}: this line is not NAME = VALUE`);
    const name = fold(typed);
    // A misspelt token_file or tls_ca must not go unnoticed.
    if (!SETTINGS.includes(name)) throw new TypeError(`${place}: there is no setting "${name}"`);
    const setting = { text: parseValue(value).replace(/^\$CONF_DIR(?=\/)/, () => dirname(realpathSync(path))), origin: `${place}: ${name}` };
    checkValue(name, setting);
    found.set(name, setting);
    last = { name, indentation };
  }
  return found;
}

function parseEndpoint(text: string, origin: string, tlsByDefault: boolean): Endpoint {
  if (/^unix:(?!\d+$)./.test(text)) return { url: text, tls: false, address: { socketPath: text.replace(/^unix:(\/\/(?=\/))?/, "") } };
  const bracketed = text.replace(/(?<=^|\/\/)::1?(?=\/?$)/, "[$&]");
  const [, scheme, host, digits] = /^(?:(https?|tls):\/\/)?(\[[\w:.%-]+\]|[\w.-]+)(?::(\d{1,5}))?\/?$/i.exec(bracketed) ?? [];
  const tls = scheme ? scheme.toLowerCase() !== "http" : tlsByDefault;
  const port = Number(digits ?? (scheme ? (tls ? 443 : 80) : 8080));
  // "8080" and "10.0.0.1.8080" are mistakes, not names.
  if (!host || (!digits && /(^|\.)\d+$/.test(host) && !IPV4.test(host)) || port < 1 || port > 65535) {
    throw new TypeError(`${origin}: "${text}" is not HOST:PORT, https://HOST:PORT or unix:PATH`);
  }
  return { url: `${tls ? "https" : "http"}://${host}:${port}`, tls, address: { host: host.replace(/[[\]]/g, ""), port } };
}

export function parseEndpoints({ text, origin }: Found, tlsByDefault: boolean): Endpoint[] {
  const words = strip(text).split(/[,; \t\r\n]/).map(strip).filter(Boolean);
  if (words.length === 0) throw new TypeError(`${origin}: the list is empty`);
  return words.map((word) => parseEndpoint(word, origin, tlsByDefault));
}

/** Larger units come first. Elsewhere "M" is a month. */
export function parseTimeout({ text, origin }: Found): number {
  let [ms, previous] = [0, Infinity];
  const rest = strip(text).replace(/(\d+(?:\.\d+)?)(\D*)/g, (_, amount: string, typed: string) => {
    const unit = UNIT_MS.find(([names]) => trim(typed) !== "M" && names.split(" ").includes(trim(typed).toLowerCase()))?.[1] ?? NaN;
    ms += unit < previous ? Number(amount) * unit : NaN;
    previous = unit;
    return "";
  });
  if (rest !== "" || !(ms > 0 && ms <= LONGEST_MS)) throw new TypeError(`${origin}: "${text}" is not a time like 500ms, 10s or 1h30m, up to 366d`);
  return Math.max(1, Math.round(ms));
}
