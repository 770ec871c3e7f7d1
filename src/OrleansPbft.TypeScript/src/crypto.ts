import { type Bytes, areEqual, concat, idBytes } from './bytes.js';
import { VerificationError } from './errors.js';

export const ecdsa = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;

const scalarBytes = 32;

/** The length of a public key, x ‖ y. */
export const keyBytes = 2 * scalarBytes;

const uncompressedPoint = 0x04;
const derSequence = 0x30;
const derInteger = 0x02;

export function subtle(): SubtleCrypto {
  const found = (globalThis as { crypto?: Partial<Crypto> }).crypto?.subtle;
  if (!found) throw new Error('WebCrypto is missing. Serve the page over HTTPS or from localhost, or use Node.js 26+.');
  return found;
}

export const sha256 = async (...parts: Parameters<typeof concat>): Promise<Bytes> =>
  new Uint8Array(await subtle().digest('SHA-256', concat(...parts)));

export const computeId = async (...parts: Parameters<typeof concat>): Promise<Bytes> =>
  (await sha256(...parts)).subarray(0, idBytes);

export const importKey = (coordinates: Bytes): Promise<CryptoKey> =>
  subtle()
    .importKey('raw', concat([uncompressedPoint], coordinates), ecdsa, true, ['verify'])
    .catch((cause: unknown) => {
      throw new VerificationError('A public key is not on the curve P-256.', { cause });
    });

export const exportKey = async (key: CryptoKey): Promise<Bytes> =>
  new Uint8Array(await subtle().exportKey('raw', key)).subarray(1);

/** Verifies a signature r ‖ s. */
export const isSignedBy = (key: CryptoKey, signature: Bytes, message: Bytes): Promise<boolean> =>
  subtle().verify(ecdsa, key, signature, message);

/** Converts a signature from DER to r ‖ s. Returns undefined unless the bytes are exactly DER. */
export function fromDer(der: Bytes): Bytes | undefined {
  const endOfR = 4 + (der[3] ?? 0);
  const pad = (integer: Bytes) => concat(new Uint8Array(scalarBytes), integer).subarray(-scalarBytes);
  const signature = concat(pad(der.subarray(4, endOfR)), pad(der.subarray(endOfR + 2)));
  // A value has only one encoding in DER, so this comparison checks every tag and length.
  return areEqual(toDer(signature), der) ? signature : undefined;
}

function toDer(signature: Bytes): Bytes {
  const integers = [signature.subarray(0, scalarBytes), signature.subarray(scalarBytes)].map((scalar) => {
    const digits = scalar.subarray(scalar.findIndex((byte) => byte !== 0));
    const positive = (digits[0] ?? 0) < 0x80 ? digits : concat([0], digits);
    return concat([derInteger, positive.length], positive);
  });
  const content = concat(...integers);
  return concat([derSequence, content.length], content);
}
