// JSON without rounding. JavaScript's numbers have 53 bits. That holds any revision, but ids and stored values may have more.

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:"]+/g;
const INDENT_MAX = 20;

const exact = (token) => (/^\d+$/.test(token) && !Number.isSafeInteger(Number(token)) ? `"${token}"` : token);

// An integer that does not fit becomes a string.
export const parse = (text) => JSON.parse(/\d{16}/.test(text) ? text.replace(TOKEN, exact) : text);

// Such an integer is written as it was read by JSON.stringify(), in the browsers that can do that.
export const parseExactly = (text) =>
  JSON.parse(text, (_, value, context) => (context && Number.isInteger(value) && !Number.isSafeInteger(value) ? JSON.rawJSON(context.source) : value));

/**
 * Returns a name that occurs twice in one object. JSON.parse() would silently keep the last value.
 * @param {string} text valid JSON
 */
export function findRepeatedName(text) {
  const tokens = text.match(TOKEN) ?? [], open = [];
  for (const [i, token] of tokens.entries()) {
    if (token === "{") open.push(new Set());
    if (token === "}") open.pop();
    if (tokens[i + 1] !== ":") continue;
    const name = JSON.parse(token), names = open[open.length - 1];
    if (names.has(name)) return name;
    names.add(name);
  }
  return undefined;
}

// Splits JSON into its tokens and the white space between them. The tokens have the odd indexes.
export const tokenize = (text) => text.split(new RegExp(`(${TOKEN.source})`));

// Changes nothing but white space. Returns null if the text is not JSON.
export function indent(text) {
  try {
    JSON.parse(text);
  } catch {
    return null;
  }
  let depth = 0;
  const newline = () => `\n${"  ".repeat(Math.min(depth, INDENT_MAX))}`;
  return text.match(TOKEN).map((token) => {
    const opens = token === "{" || token === "[", closes = token === "}" || token === "]";
    depth += opens - closes;
    if (opens || token === ",") return token + newline();
    if (closes) return newline() + token;
    return token === ":" ? ": " : token;
  }).join("");
}
