import { isSafeNumber, parse } from 'lossless-json';
import { check, hasLoneSurrogate, toBase64 } from './bytes.js';
import { VerificationError } from './errors.js';

/**
 * Parses untrusted JSON. A number that a double cannot hold becomes a string with the same digits (RFC 7493).
 * @param allowsDuplicates If true, a repeated member has its last value.
 */
export function parseJson(text: string, subject: string, allowsDuplicates = false): unknown {
  const plain = parsePlain(text);
  if (plain !== undefined) return plain;
  try {
    return parse(text, null, {
      parseNumber: (digits) => (isSafeNumber(digits) ? Number(digits) : digits),
      onDuplicateKey: ({ newValue }) => {
        check(allowsDuplicates, `${subject} has a member twice, so it can be read in two ways.`);
        return newValue;
      },
    });
  } catch (cause) {
    if (cause instanceof VerificationError) throw cause;
    throw new VerificationError(`${subject} is not JSON.`, { cause });
  }
}

/**
 * The exact parser builds each string character by character, so the native one tries first. A text that is written back unchanged
 * has no member twice, and has lost no digits. Returns undefined for any other text.
 */
function parsePlain(text: string): unknown {
  const omitUnsafe = (_: string, member: unknown) =>
    typeof member === 'number' && Math.abs(member) > Number.MAX_SAFE_INTEGER ? null : member;
  try {
    const value: unknown = JSON.parse(text);
    return JSON.stringify(value, omitUnsafe) === text.trimEnd() ? value : undefined;
  } catch {
    return undefined;
  }
}

/** Writes values as grains read them, and refuses those that `JSON.stringify` would silently change. */
export function toJson(root: unknown): string {
  return JSON.stringify(root, function (this: Record<string, unknown>, name, value: unknown) {
    const original = this[name]; // the value has already passed toJSON, which a Buffer of Node.js has
    if (original instanceof Uint8Array) return toBase64(original);
    if (typeof value === 'bigint' || (typeof value === 'number' && !Number.isFinite(value))) return String(value);
    if (typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER)
      throw new RangeError(`'${name}' is ${value}, which may have lost digits. Pass a bigint or a string.`);
    if (hasLoneSurrogate(name) || (typeof value === 'string' && hasLoneSurrogate(value)))
      throw new RangeError(`'${name}' has a lone surrogate, which grains cannot read. Cut strings between characters.`);
    // An invalid Date, like the invalid times of libraries, gives null.
    if ((value === null || value === undefined) && value !== original)
      throw new RangeError(`'${name}' is an invalid date, or another object whose toJSON gives no value.`);
    // A member that is undefined is left out, as an optional argument is. In an array it would become null.
    const kind = Object.prototype.toString.call(value).slice('[object '.length, -1);
    const isCarried = value === Object(value) ? kind === 'Object' || kind === 'Array' : kind !== 'Symbol';
    if (!isCarried || (value === undefined && Array.isArray(this)))
      throw new TypeError(`'${name}' is of the type ${kind}, which JSON lacks. Pass a plain value, object or array.`);
    return value;
  });
}

export function asObject(value: unknown, subject: string): Record<string, unknown> {
  check(typeof value === 'object' && value !== null && !Array.isArray(value), `${subject} must be a JSON object.`);
  return value as Record<string, unknown>;
}

export function asArray(value: unknown, subject: string): unknown[] {
  check(Array.isArray(value), `${subject} must be a JSON array.`);
  return value;
}

/** Reads a number from 0 to 2⁶³ − 1, or its canonical digits. */
export function asCounter(value: unknown, subject: string): bigint {
  const digits = typeof value === 'number' ? String(value) : value;
  check(
    typeof digits === 'string' && /^(0|[1-9]\d{0,18})$/.test(digits) && BigInt(digits) < 2n ** 63n,
    `${subject} is not a number from 0 to 2^63 - 1.`,
  );
  return BigInt(digits);
}

export const parseObject = (text: string, subject: string): Record<string, unknown> =>
  asObject(parseJson(text, subject), subject);
