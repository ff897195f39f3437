// Finds a client's settings as holdfastctl does: in the arguments, then in the variables, then in client.conf.

import { existsSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { checkDuration, checkNames, checkTimeout } from "./check.ts";
import { type Endpoint, type Found, parseEndpoints, parseFile, parseTimeout, readText, strip } from "./client-conf.ts";
import type { ClientOptions } from "./types.ts";

export type { Endpoint };

export interface Settings extends Pick<ClientOptions, "token" | "tokenFile" | "tlsCa" | "tlsCertificate" | "tlsKey"> {
  readonly endpoints: readonly Endpoint[];
  readonly timeout: number;
  readonly outage: number;
}

const TEXT_OPTIONS = ["config", "token", "tokenFile", "tlsCa", "tlsCertificate", "tlsKey"] as const;

const variable = (name: string): string | undefined => process.env[name] || undefined;
const expandHome = (path: string): string => path.replace(/^~(?=\/)/, () => variable("HOME") ?? "~");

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
      if (!(error as Error).cause || (!hasEndpoints && !files.some((file) => file.has("endpoints")))) throw error;
    }
    files.push(parseFile(path, text));
  }
  return files;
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
    return found && resolve(expandHome(given ?? strip(found.text)));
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
