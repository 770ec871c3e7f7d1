import { type Bytes, concat, hasLoneSurrogate, littleEndian, toHex } from './bytes.js';
import { sha256 } from './crypto.js';

const saltBytes = 32;

/** All that goes into a {@link Commitment}. Keep the salt and the value secret until you reveal them. */
export interface Opening {
  /** From {@link Commitment.newSalt}. Use each salt once. */
  readonly salt: Uint8Array;
  /** The grain that stores the commitment, such as `Auction/lot-7`. */
  readonly grain: string;
  /** Who commits, usually the caller's name. So nobody else can copy the commitment and reveal it later. */
  readonly committer: string;
  /** Bytes, or a string that is hashed as UTF-8 without normalisation. */
  readonly value: Uint8Array | string;
}

/** A salted SHA-256 that binds its committer to a secret value, in 64 hexadecimal digits, as grains take it. */
export type Commitment = string;

export const Commitment = {
  /** Returns 32 random bytes. */
  newSalt: (): Bytes => crypto.getRandomValues(new Uint8Array(saltBytes)),

  /**
   * Computes the same commitment as `Commitment.Create` in .NET.
   * @throws RangeError if the salt does not have 32 bytes, or a string has a lone surrogate.
   * @throws TypeError if a part is neither a string nor a `Uint8Array`.
   */
  async create({ salt, grain, committer, value }: Opening): Promise<Commitment> {
    if (!(salt instanceof Uint8Array) || salt.length !== saltBytes)
      throw new RangeError(`A salt has ${saltBytes} bytes. Get one from Commitment.newSalt().`);
    return toHex(await sha256(...['OrleansPbft commitment v1', salt, grain, committer, value].map(withLength)));
  },

  /** Returns whether a commitment was made from an opening. It throws like {@link create}. */
  async matches(commitment: Commitment, opening: Opening): Promise<boolean> {
    return commitment === (await Commitment.create(opening));
  },
};

function withLength(field: unknown): Bytes {
  if (typeof field !== 'string' && !(field instanceof Uint8Array))
    throw new TypeError('A commitment takes strings and Uint8Arrays. Convert a number or an ArrayBuffer first.');
  if (typeof field === 'string' && hasLoneSurrogate(field))
    throw new RangeError('A string with a lone surrogate has no UTF-8. Commit to bytes instead.');
  const bytes = concat(field);
  return concat(littleEndian(bytes.length, 4).reverse(), bytes);
}
