import { type Bytes, concat, fromBase64, hasLoneSurrogate, littleEndian, toBase64, toHex } from './bytes.js';
import { sha256 } from './crypto.js';

const saltBytes = 32;

/** All that goes into a {@link Commitment}. Keep the salt and the value secret until you reveal them. */
export interface Opening {
  /** From {@link Commitment.newSalt}, or its base64. Use each salt once. */
  readonly salt: Uint8Array | string;
  /** The grain that stores the commitment, such as `Auction/lot-7`. */
  readonly grain: string;
  /** Who commits, usually the caller's name. So nobody else can copy the commitment and reveal it later. */
  readonly committer: string;
  /** Bytes, or a string that is hashed as UTF-8 without normalisation. */
  readonly value: Uint8Array | string;
}

/** A salted SHA-256 that binds its committer to a secret value, in 64 hexadecimal digits, as grains take it. */
export type Commitment = string;

/** Makes and checks commitments. */
export const Commitment = {
  /** Returns 32 random bytes. `JSON.stringify` writes them as base64, which {@link create} and grains accept. */
  newSalt(): Bytes {
    const salt = crypto.getRandomValues(new Uint8Array(saltBytes));
    return Object.defineProperty(salt, 'toJSON', { value: () => toBase64(salt) });
  },

  /**
   * Computes the same commitment as `Commitment.Create` in .NET.
   * @param opening The salt, the grain, the committer and the value.
   * @throws RangeError if the salt does not have 32 bytes, the grain lacks its type, or a string has a lone surrogate.
   * @throws TypeError if a part is neither a string nor a `Uint8Array`.
   */
  async create({ salt, grain, committer, value }: Opening): Promise<Commitment> {
    if (typeof grain !== 'string' || grain.indexOf('/') < 1)
      throw new RangeError("A commitment's grain is its type, a slash and its key, such as 'Auction/lot-7'.");
    return toHex(
      await sha256(...['OrleansPbft commitment v1', readSalt(salt), grain, committer, value].map(withLength)),
    );
  },

  /** Returns whether a commitment was made from an opening. It throws like {@link create}. */
  async matches(commitment: Commitment, opening: Opening): Promise<boolean> {
    return commitment === (await Commitment.create(opening));
  },
};

function readSalt(salt: unknown): Uint8Array {
  if (salt instanceof Uint8Array && salt.length === saltBytes) return salt;
  if (typeof salt === 'string' && /^[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]=$/.test(salt))
    return fromBase64(salt, 'A salt');
  throw new RangeError(
    `A salt has ${saltBytes} bytes, as a Uint8Array or in base64. Only the salt with which a commitment was made opens it.`,
  );
}

function withLength(field: unknown): Bytes {
  if (typeof field !== 'string' && !(field instanceof Uint8Array))
    throw new TypeError('A commitment takes strings and Uint8Arrays. Convert a number or an ArrayBuffer first.');
  if (typeof field === 'string' && hasLoneSurrogate(field))
    throw new RangeError('A string with a lone surrogate has no UTF-8. Commit to bytes instead.');
  const bytes = concat(field);
  return concat(littleEndian(bytes.length, 4).reverse(), bytes);
}
