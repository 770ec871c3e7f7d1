import { VerificationError } from './errors.js';

/** Bytes that WebCrypto accepts. */
export type Bytes = Uint8Array<ArrayBuffer>;

export const digestBytes = 32;

/** The length of the id of a cluster, an epoch or a client, each of which is the start of a SHA-256. */
export const idBytes = 16;

export const hasLoneSurrogate = (text: string): boolean => /\p{Surrogate}/u.test(text);

export const toUtf8 = (text: string): Bytes => new TextEncoder().encode(text);

export const fromUtf8 = (bytes: Bytes): string => new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes);

export const toHex = (bytes: Uint8Array): string =>
  Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');

export const toBase64 = (bytes: Uint8Array): string => bytes.toBase64();

export function areEqual(left: Bytes, right: Bytes): boolean {
  let same = 0;
  while (same < left.length && left[same] === right[same]) same++;
  return same === left.length && same === right.length;
}

/** Throws a {@link VerificationError} unless the condition holds. */
export function check(condition: boolean, problem: string): asserts condition {
  if (!condition) throw new VerificationError(problem);
}

export function fromHex(text: unknown, length: number, subject: string): Bytes {
  check(
    typeof text === 'string' && text.length === 2 * length && /^[0-9a-f]*$/.test(text),
    `${subject} must have ${2 * length} hexadecimal digits.`,
  );
  return Uint8Array.from({ length }, (_, i) => parseInt(text.slice(2 * i, 2 * i + 2), 16));
}

/** Accepts only the canonical spelling, with padding. */
export function fromBase64(text: unknown, subject: string): Bytes {
  const problem = `${subject} is not base64.`;
  check(typeof text === 'string', problem);
  let bytes: Bytes;
  try {
    bytes = Uint8Array.fromBase64(text);
  } catch (cause) {
    throw new VerificationError(problem, { cause });
  }
  check(toBase64(bytes) === text, problem);
  return bytes;
}

/** Joins bytes, and strings in UTF-8. */
export function concat(...parts: (ArrayLike<number> | string)[]): Bytes {
  const encoded = parts.map((part) => (typeof part === 'string' ? toUtf8(part) : part));
  const joined = new Uint8Array(encoded.reduce((length, part) => length + part.length, 0));
  let offset = 0;
  for (const part of encoded) {
    joined.set(part, offset);
    offset += part.length;
  }
  return joined;
}

export const littleEndian = (value: number | bigint, length: number): Bytes =>
  Uint8Array.from({ length }, (_, i) => Number(BigInt.asUintN(8, BigInt(value) >> BigInt(8 * i))));

/** Reads untrusted bytes. Numbers are unsigned and little-endian. */
export class Reader {
  #rest: Bytes;
  readonly #subject: string;

  constructor(bytes: Bytes, subject: string) {
    this.#rest = bytes;
    this.#subject = subject;
  }

  get rest(): Bytes {
    return this.#rest;
  }

  bytes(length: number): Bytes {
    check(length <= this.#rest.length, `${this.#subject} is cut off.`);
    const read = this.#rest.subarray(0, length);
    this.#rest = this.#rest.subarray(length);
    return read;
  }

  number(length: 1 | 2 | 4): number {
    return this.bytes(length).reduceRight((value, byte) => value * 256 + byte, 0);
  }

  uint64(): bigint {
    return this.bytes(8).reduceRight((value, byte) => value * 256n + BigInt(byte), 0n);
  }

  /** Reads a length, and then so many bytes. */
  prefixed(prefixLength: 1 | 2 | 4): Bytes {
    return this.bytes(this.number(prefixLength));
  }
}
