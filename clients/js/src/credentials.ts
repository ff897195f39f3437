// The token and the TLS files, which may be replaced while the client runs.

import { statSync } from "node:fs";
import { createSecureContext } from "node:tls";
import { readText, strip } from "./client-conf.ts";
import type { Settings } from "./settings.ts";

export interface Credential {
  readonly token: string | undefined;
  readonly tls: { readonly ca?: string; readonly cert?: string; readonly key?: string };
}

/**
 * Returns a function that gives the present meaning of some files. Bad files throw only at first.
 * Later, they are probably being replaced, so the last good meaning stays.
 */
function tracking<T>(files: Record<string, string | undefined>, parse: (texts: (string | undefined)[]) => T): () => T {
  const read = () => Object.entries(files).map(([what, path]) => path && readText(path, what));
  const areRegular = () => Object.values(files).every((path) => !path || statSync(path).isFile());
  let texts = read();
  let meaning = parse(texts);
  return () => {
    try {
      // A pipe can be read only once.
      const fresh = areRegular() ? read() : texts;
      if (fresh.some((text, i) => text !== texts[i])) [meaning, texts] = [parse(fresh), fresh];
    } catch {
      return meaning;
    }
    return meaning;
  };
}

function parseToken(text: string | undefined, origin: string): string | undefined {
  const token = text && strip(text);
  if (token !== undefined && !/^[!-~]+$/.test(token)) throw new TypeError(`${origin} must hold the token as one word of ASCII`);
  return token;
}

function parseTls(files: Record<string, string | undefined>, texts: (string | undefined)[]): Credential["tls"] {
  const named = Object.entries(files).map((file) => file.join(" "));
  const bad = texts.findIndex((text) => text !== undefined && !text.includes("-----END "));
  if (bad !== -1) throw new TypeError(`${named[bad]} is not in PEM format`);
  const [ca, cert, key] = texts;
  try {
    if (cert) createSecureContext({ cert, key });
  } catch (cause) {
    throw new TypeError(`cannot use ${named[1]} with ${named[2]}: ${(cause as Error).message}`, { cause });
  }
  return { ca, cert, key };
}

export function trackCredential({ token, tokenFile, tlsCa, tlsCertificate, tlsKey }: Settings): () => Credential {
  const tlsFiles = { "the TLS CA": tlsCa, "the TLS certificate": tlsCertificate, "the TLS key": tlsKey };
  const readToken = tracking({ "the token file": tokenFile }, ([text]) => parseToken(token ?? text, tokenFile ?? "token or HOLDFAST_TOKEN"));
  const readTls = tracking(tlsFiles, (texts) => parseTls(tlsFiles, texts));
  return () => ({ token: readToken(), tls: readTls() });
}
