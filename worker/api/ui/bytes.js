// Keys and values are bytes. The page holds a key as its *spelling*: text in which \xFF is a byte and \\ a backslash.
// No two keys have the same spelling, and any key can be typed.

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const hexByte = (byte) => byte.toString(16).toUpperCase().padStart(2, "0");
const marked = (mark, bytes) => Array.from(bytes, (byte) => mark + hexByte(byte)).join("");

export const utf8 = (text) => new TextEncoder().encode(text);

// Returns null if the bytes are not UTF-8.
export function decode(bytes) {
  try {
    return decoder.decode(bytes);
  } catch {
    return null;
  }
}

export function spell(bytes) {
  const text = decode(bytes);
  const plain = (text ?? String.fromCharCode(...bytes)).replaceAll("\\", "\\\\");
  if (text === null) return plain.replace(/[^!-~]/g, (c) => marked("\\x", [c.charCodeAt(0)]));
  // With invisible characters, one key could pose as another.
  return plain.replace(/(?! )[\p{C}\p{Z}\p{DI}]|^ | $/gu, (c) => marked("\\x", utf8(c)));
}

// Returns the bytes of a spelling, or throws.
export function unspell(spelling) {
  const parts = spelling.match(/\\x[0-9a-fA-F]{2}|\\\\?|[^\\]+/g) ?? [];
  if (parts.includes("\\")) throw new Error("Write a backslash as \\\\, and a byte as \\xFF.");
  return Uint8Array.from(parts.flatMap((part) =>
    part.startsWith("\\x") ? parseInt(part.slice(2), 16) : [...utf8(part === "\\\\" ? "\\" : part)]));
}

export const toBase64 = (bytes) => btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
export const base64 = (spelling) => toBase64(unspell(spelling));
export const percent = (spelling) => (/^[\w.-]*$/.test(spelling) ? spelling : marked("%", unspell(spelling)));

// For text that is only read: control characters and those that change its direction become \xFF.
export const visible = (text) => text.replace(/(?![\t\n])[\p{Cc}\p{Bidi_Control}\uFEFF]/gu, (c) => marked("\\x", utf8(c)));

export const equal = (a, b) => a.length === b.length && a.every((byte, i) => byte === b[i]);

export function fromBase64(encoded) {
  const text = atob(encoded);
  return new Uint8Array(text.length).map((_, i) => text.charCodeAt(i));
}

// The member NAME or NAME64 of an answer. Returns null if there is neither.
export function bytesOf(object, name) {
  const text = object[name], encoded = object[`${name}64`];
  return text != null ? utf8(text) : encoded != null ? fromBase64(encoded) : null;
}

// Spells the member NAME or NAME64 of an answer, up to `most` bytes. Returns null if there is neither.
export function spelled(object, name, most = Infinity) {
  const bytes = bytesOf(object, name);
  if (bytes === null) return null;
  if (bytes.length <= most) return spell(bytes);
  while (object[name] != null && bytes[most] >> 6 === 2) most--; // not within a character
  return `${spell(bytes.subarray(0, most))}…`;
}

const hexLine = (bytes) => Array.from(bytes, hexByte).join(" ");

function inLines(bytes, width, format) {
  const line = (_, i) => format(bytes.subarray(i * width, (i + 1) * width), i * width);
  return Array.from({ length: Math.ceil(bytes.length / width) }, line).join("\n");
}

export const toHex = (bytes) => inLines(bytes, 16, hexLine);

export function fromHex(text) {
  const digits = text.replace(/\s/g, "");
  if (digits.length % 2 || /[^0-9a-f]/i.test(digits)) throw new Error("Hex needs two digits for each byte, as in 00 FF.");
  return Uint8Array.from(digits.match(/../g) ?? [], (pair) => parseInt(pair, 16));
}

// A phone has room for 8 bytes in a line.
export function hexDump(bytes, start = 0) {
  const width = matchMedia("(width < 40rem)").matches ? 8 : 16;
  return inLines(bytes, width, (line, offset) => [
    (start + offset).toString(16).padStart(4, "0"),
    hexLine(line).padEnd(3 * width - 1),
    String.fromCharCode(...line).replace(/[^ -~]/g, "."),
  ].join(width === 8 ? " " : "  "));
}
