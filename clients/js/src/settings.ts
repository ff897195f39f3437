// Finds a client's settings as holdfastctl does: in the arguments, then in the variables, then in client.conf.

import { existsSync, readFileSync, realpathSync, statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { checkDuration, checkNames, checkTimeout } from "./check.js";
import type { ClientOptions } from "./types.js";

export interface Endpoint {
  readonly url: string;
  readonly tls: boolean;
  readonly address: { host: string; port: number } | { socketPath: string };
}

export interface Settings extends Pick<ClientOptions, "token" | "tokenFile" | "tlsCa" | "tlsCertificate" | "tlsKey"> {
  readonly endpoints: readonly Endpoint[];
  readonly timeout: number;
  readonly outage: number;
}

/** A setting's text, and where it comes from. */
interface Found {
  readonly text: string;
  readonly origin: string;
}

const TEXT_OPTIONS = ["config", "token", "tokenFile", "tlsCa", "tlsCertificate", "tlsKey"] as const;
const FILE_SETTINGS = ["endpoints", "token_file", "tls_ca", "tls_certificate", "tls_key", "timeout", "output"];
const UNIT_MS: Record<string, number> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };

const variable = (name: string): string | undefined => process.env[name] || undefined;
const expandHome = (path: string): string => path.replace(/^~(?=\/)/, () => variable("HOME") ?? "~");

/** Reads UTF-8, or the UTF-16 that Windows PowerShell writes. */
export function readText(path: string, what: string): string {
  try {
    const bytes = readFileSync(path);
    return bytes.toString(bytes[0] === 0xff && bytes[1] === 0xfe ? "utf16le" : "utf8").replace(/^\ufeff/, "");
  } catch (cause) {
    throw new TypeError(`cannot read ${what} ${path}: ${(cause as Error).message}`, { cause });
  }
}

function parseValue(text: string): string {
  const [, mark, quoted] = /^\s*(["'])((?:\1\1|(?!\1).)*)\1\s*(?:[#;].*)?$/.exec(text) ?? [];
  return mark && quoted !== undefined ? quoted.replaceAll(mark + mark, mark) : text.replace(/\s(;|#(\s|$)).*/, "").trim();
}

function parseFile(path: string, text: string): Map<string, Found> {
  const found = new Map<string, Found>();
  let last = "";
  for (const [index, line] of text.split(/\r\n?|\n/).entries()) {
    if (/^\s*([#;]|$)/.test(line)) continue;
    const list = found.get(last);
    if (list?.text.endsWith(",") && /^\s[^=]*$/.test(line)) {
      found.set(last, { ...list, text: list.text + parseValue(line) });
      continue;
    }
    const [, name, value = ""] = /^\s*([\w-]+)\s*[=:](.*)$/.exec(line) ?? [];
    if (!name) throw new TypeError(`${path}:${index + 1}: this line is not NAME = VALUE`);
    last = name.toLowerCase().replaceAll("-", "_");
    if (!FILE_SETTINGS.includes(last)) throw new TypeError(`${path}:${index + 1}: there is no setting "${name}"`);
    const expanded = parseValue(value).replace(/^\$CONF_DIR(?=\/)/, () => dirname(realpathSync(path)));
    found.set(last, { text: expanded, origin: `${path}:${index + 1}: ${last}` });
  }
  return found;
}

/** The strongest first. An unreadable file may name another cluster than the default, so only other endpoints make up for it. */
function readFiles(config: string | undefined, hasEndpoints: boolean): Map<string, Found>[] {
  if (config !== undefined) {
    const path = existsSync(config) && statSync(config).isDirectory() ? join(config, "client.conf") : config;
    return [parseFile(path, readText(path, "the config"))];
  }
  const files: Map<string, Found>[] = [];
  for (const base of [variable("XDG_CONFIG_HOME") ?? expandHome("~/.config"), "/etc"]) {
    const path = join(base, "holdfast/client.conf");
    let text = "";
    try {
      if (existsSync(path)) text = readText(path, "the config");
    } catch (error) {
      if (!hasEndpoints && !files.some((file) => file.has("endpoints"))) throw error;
    }
    files.push(parseFile(path, text));
  }
  return files;
}

function parseEndpoint(text: string, origin: string, tlsByDefault: boolean): Endpoint {
  if (/^unix:./.test(text)) return { url: text, tls: false, address: { socketPath: text.replace(/^unix:(\/\/(?=\/))?/, "") } };
  const [, scheme, host, digits] = /^(?:(https?):\/\/)?(\[[\da-f:.]+\]|[\w.-]+)(?::(\d+))?\/?$/.exec(text.toLowerCase()) ?? [];
  const tls = scheme ? scheme === "https" : tlsByDefault;
  const port = Number(digits ?? (scheme ? (tls ? 443 : 80) : 8080));
  if (!host || port < 1 || port > 65535) throw new TypeError(`${origin}: "${text}" is not HOST:PORT, https://HOST:PORT or unix:PATH`);
  return { url: `${tls ? "https" : "http"}://${host}:${port}`, tls, address: { host: host.replace(/[[\]]/g, ""), port } };
}

function parseEndpoints({ text, origin }: Found, tlsByDefault: boolean): Endpoint[] {
  const words = text.match(/[^\s,;]+/g);
  if (!words) throw new TypeError(`${origin}: the list is empty`);
  return words.map((word) => parseEndpoint(word, origin, tlsByDefault));
}

function parseTimeout({ text, origin }: Found): number {
  let ms = 0;
  const rest = text.replace(/(\d+(?:\.\d+)?)\s*(ms|s|m|h|d)/g, (_, amount: string, unit: string) => {
    ms += Number(amount) * (UNIT_MS[unit] ?? NaN);
    return "";
  });
  if (rest.trim() !== "" || ms < 1) throw new TypeError(`${origin}: "${text}" is not a time like 500ms, 10s or 1h30m`);
  return ms;
}

function checkOptions(options: ClientOptions): void {
  checkNames(options, ["endpoints", ...TEXT_OPTIONS, "timeout", "outage"]);
  for (const name of TEXT_OPTIONS) {
    const value = options[name];
    if (value !== undefined && (typeof value !== "string" || value === "")) throw new TypeError(`${name} must be a non-empty string`);
  }
  if (options.token && options.tokenFile) throw new TypeError("give either token or tokenFile, not both");
}

export function findSettings(options: ClientOptions): Settings {
  checkOptions(options);
  // A program that names its file ignores the variables. They may be about another cluster, and the two must not be mixed.
  const inherited = (name: string) => (options.config === undefined ? variable(name) : undefined);
  const config = options.config ?? variable("HOLDFAST_CONFIG");
  const files = readFiles(config && expandHome(config), (options.endpoints ?? inherited("HOLDFAST_ENDPOINTS")) !== undefined);
  const find = (name: string, given?: string): Found | undefined => {
    if (given !== undefined) return { text: given, origin: name };
    const origin = `HOLDFAST_${name.toUpperCase()}`;
    const text = inherited(origin);
    return text ? { text, origin } : files.map((file) => file.get(name)).find((found) => found?.text);
  };
  // The files are read again later, perhaps in another working directory.
  const path = (name: string, given?: string) => {
    const found = find(name, given);
    return found && resolve(expandHome(found.text));
  };
  const token = options.token ?? (options.tokenFile ? undefined : inherited("HOLDFAST_TOKEN"));
  const tlsCa = path("tls_ca", options.tlsCa);
  const tlsCertificate = path("tls_certificate", options.tlsCertificate);
  const endpoints = find("endpoints", options.endpoints?.toString()) ?? { text: "127.0.0.1:8080", origin: "endpoints" };
  const timeout = find("timeout");
  return {
    endpoints: parseEndpoints(endpoints, Boolean(tlsCa ?? tlsCertificate)),
    token,
    tokenFile: token ? undefined : path("token_file", options.tokenFile),
    tlsCa,
    tlsCertificate,
    tlsKey: path("tls_key", options.tlsKey) ?? tlsCertificate,
    timeout: checkTimeout(options.timeout ?? (timeout ? parseTimeout(timeout) : 10_000)),
    outage: checkDuration(options.outage ?? 300_000, "outage", 0),
  };
}
