// Finds the first mistake in JSON. JSON.parse() would do, but browsers often leave the place out of their messages.

const SPACE = /[ \t\r\n]*/y;
const SCALAR = /(?:-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null)(?![\w.+-])/y;
const IN_STRING = /[^ !#-[\]-\uFFFF]/g; // a quote, a backslash or a control character
const ESCAPE = /\\(?:["\\/bfnrt]|u[0-9a-fA-F]{4})/y;

// Returns where the match of `pattern` from `offset` ends, or 0.
function endOf(pattern, text, offset) {
  pattern.lastIndex = offset;
  return pattern.test(text) ? pattern.lastIndex : 0;
}

const mistake = (offset, message) => Object.assign(new SyntaxError(message), { offset });

function endOfString(text, start) {
  for (let at = start + 1; ; ) {
    const found = endOf(IN_STRING, text, at) - 1;
    if (found < 0 || text[found] === "\n") throw mistake(start, "this string has no closing quote");
    if (text[found] === '"') return found + 1;
    if (text[found] !== "\\") throw mistake(found, "a tab or control character in a string must be escaped");
    at = endOf(ESCAPE, text, found);
    if (!at) throw mistake(found, "JSON has no such escape; write a backslash as \\\\");
  }
}

function scan(text) {
  const closers = [];
  let at = 0;
  const peek = () => text[(at = endOf(SPACE, text, at))];
  const expected = (what) => mistake(at, at < text.length ? `expected ${what}` : `expected ${what}, but the text ends`);

  function takeName() {
    if (peek() !== '"') throw expected("a name in double quotes");
    at = endOfString(text, at);
    if (peek() !== ":") throw expected("a colon");
    at++;
  }

  // Returns false if it has only opened an object or array.
  function takeValue() {
    const first = peek(), closer = { "{": "}", "[": "]" }[first];
    if (closer) {
      at++;
      closers.push(closer);
      return peek() === closer;
    }
    const end = first === '"' ? endOfString(text, at) : endOf(SCALAR, text, at);
    if (!end) throw expected("a string in double quotes, a number, true, false, null, { or [");
    at = end;
    return true;
  }

  for (;;) {
    if (closers.at(-1) === "}") takeName();
    if (!takeValue()) continue;
    for (; closers.length > 0 && peek() === closers.at(-1); at++) closers.pop();
    if (closers.length === 0) break;
    if (peek() !== ",") throw expected(`a comma or ${closers.at(-1)}`);
    const comma = at++;
    if (peek() === closers.at(-1)) throw mistake(comma, `no comma may stand before ${closers.at(-1)}`);
  }
  if (peek() !== undefined) throw expected("the end of the text");
}

// Returns null for valid JSON, or { line, column, message }. Lines and columns count from 1.
export function findMistake(text) {
  try {
    scan(text);
    return null;
  } catch (error) {
    if (error.offset === undefined) throw error;
    const lines = text.slice(0, error.offset).split("\n");
    return { line: lines.length, column: lines.at(-1).length + 1, message: error.message };
  }
}

// Templates begin with {{ or {%, and INI files with [name].
export const looksLikeJson = (text) => /^\s*(?:\{(?![{%#])|\[\s*(?:[[{"\]]|-?[\d.]+\s*,|$))/.test(text.slice(0, 1000));
