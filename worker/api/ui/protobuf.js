// Splits a message of protobuf into its fields. It needs no schema, and takes any bytes.

const VARINT = 0, DELIMITED = 2;
const FIXED_BYTES = { 1: 8, 5: 4 };
const VARINT_BYTES_MAX = 10;
const NUMBER_MAX = 2 ** 29 - 1;

// Returns the BigInt at `cursor.at` and moves behind it, or returns null.
function takeVarint(bytes, cursor) {
  let value = 0n;
  for (let i = 0; i < VARINT_BYTES_MAX && cursor.at < bytes.length; i++) {
    const byte = bytes[cursor.at++];
    value |= BigInt(byte & 0x7f) << BigInt(7 * i);
    if (byte < 0x80) return BigInt.asIntN(64, value);
  }
  return null;
}

function takeField(bytes, cursor) {
  const tag = Number(takeVarint(bytes, cursor)), number = Math.floor(tag / 8), type = tag % 8;
  if (number < 1 || number > NUMBER_MAX) return null;
  const start = cursor.at, varint = type === VARINT || type === DELIMITED ? takeVarint(bytes, cursor) : undefined;
  if (varint === null) return null;
  if (type === VARINT) return { number, integer: varint, bytes: bytes.subarray(start, cursor.at) };
  const length = type === DELIMITED ? Number(varint) : FIXED_BYTES[type];
  if (!(length >= 0 && length <= bytes.length - cursor.at)) return null;
  cursor.at += length;
  return { number, delimited: type === DELIMITED, bytes: bytes.subarray(cursor.at - length, cursor.at) };
}

// Returns { fields, whole }. A field is { number, bytes }, with `integer` for a varint and `delimited` if it has a length.
// It stops at the first malformed field, or after `most`; `whole` is false then.
export function readMessage(bytes, most) {
  const fields = [], cursor = { at: 0 };
  while (cursor.at < bytes.length) {
    const field = fields.length < most && takeField(bytes, cursor);
    if (!field) return { fields, whole: false };
    fields.push(field);
  }
  return { fields, whole: true };
}
