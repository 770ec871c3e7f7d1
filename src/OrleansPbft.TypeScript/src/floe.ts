// The same as Floe in .NET. The format is in docs/reference/file-format.md.
import { type Bytes, areEqual, concat, littleEndian } from './bytes.js';
import { subtle } from './crypto.js';

export const streamKeyBytes = 32;
export const overheadBytes = 32;

const ivBytes = 32;
const parameterBytes = 10;
const nonceBytes = 12;
const notLast = 0xffffffff;

const bigEndian = (value: number, length: number) => littleEndian(value, length).reverse();

const importHmac = (key: Bytes, hash: string) =>
  subtle().importKey('raw', key, { name: 'HMAC', hash }, false, ['sign']);

const hmac = async (key: CryptoKey, length: number, ...parts: Parameters<typeof concat>): Promise<Bytes> =>
  new Uint8Array(await subtle().sign('HMAC', key, concat(...parts)), 0, length);

/** One stream of FLOE (c2sp.org/FLOE), whose nonces are keyed hashes of their segments. */
export class Floe {
  #position = 0;

  private constructor(
    readonly header: Bytes,
    private readonly segmentBytes: number,
    private readonly cipher: CryptoKey,
    private readonly nonces: CryptoKey,
  ) {}

  /** Begins a stream, or opens the one with a header. Throws if that was made with another key. */
  static async open(key: Bytes, header: Bytes | undefined, segmentBytes: number, associated = ''): Promise<Floe> {
    const iv =
      header?.subarray(parameterBytes, parameterBytes + ivBytes) ?? crypto.getRandomValues(new Uint8Array(ivBytes));
    const prefix = concat([0, 0], bigEndian(segmentBytes, 4), bigEndian(ivBytes, 4), iv);
    // This is the first block of HKDF-Expand, which WebCrypto lacks.
    const derive = async (secret: Bytes, purpose: string, length = streamKeyBytes) =>
      hmac(await importHmac(secret, 'SHA-384'), length, prefix, purpose, associated, [1]);
    const expected = concat(prefix, await derive(key, 'HEADER_TAG:'));
    if (header && !areEqual(header, expected)) throw new Error("The stream's header does not fit its key.");
    const messageKey = await derive(key, 'MESSAGE_KEY:', 48);
    const dataKey = await derive(messageKey, 'DEK:\0\0\0\0\0\0\0\0');
    return new Floe(
      expected,
      segmentBytes,
      await subtle().importKey('raw', dataKey, 'AES-GCM', false, ['encrypt', 'decrypt']),
      await importHmac(await derive(messageKey, 'NONCE:'), 'SHA-256'),
    );
  }

  /** Encrypts the next segment. One that is not full is the last. */
  async encrypt(plaintext: Bytes): Promise<Bytes> {
    const { mark, additionalData } = this.#advance(plaintext.length + overheadBytes);
    const iv = await hmac(this.nonces, nonceBytes, additionalData, plaintext);
    const body = await subtle().encrypt({ name: 'AES-GCM', iv, additionalData }, this.cipher, plaintext);
    return concat(mark, iv, new Uint8Array(body));
  }

  /** Throws unless this is the next segment, unchanged. */
  async decrypt(segment: Bytes): Promise<Bytes> {
    const { mark, additionalData } = this.#advance(segment.length);
    if (!areEqual(mark, segment.subarray(0, mark.length))) throw new Error('A segment has the wrong length.');
    const iv = segment.subarray(mark.length, mark.length + nonceBytes);
    const body = segment.subarray(mark.length + nonceBytes);
    return new Uint8Array(await subtle().decrypt({ name: 'AES-GCM', iv, additionalData }, this.cipher, body));
  }

  #advance(length: number) {
    const isLast = length < this.segmentBytes;
    return {
      mark: bigEndian(isLast ? length : notLast, 4),
      additionalData: concat(bigEndian(this.#position++, 8), [Number(isLast)]),
    };
  }
}
