// The format is in docs/reference/sealed-format.md.
import type { CipherSuite } from 'hpke';
import { exportJWK, importPKCS8, base64url } from 'jose';
import {
  type Bytes,
  Reader,
  areEqual,
  check,
  concat,
  fromBase64,
  fromHex,
  idBytes,
  littleEndian,
  toBase64,
  toHex,
  toUtf8,
} from './bytes.js';
import { computeId, importKey, isSignedBy, keyBytes, sha256, subtle } from './crypto.js';
import { SealingError, VerificationError } from './errors.js';
import { asObject, parseJson } from './json.js';
import type { Signer } from './signer.js';

/** A value that only some domains can read, as grains take and return it. */
export interface Sealed {
  /** The readers' domains. */
  readonly sealedFor: string[];
  /** In base64. */
  readonly envelope: string;
}

/** An opened value. */
export interface Opened {
  /** Has the form of a result. No replica has checked its type. */
  readonly value: unknown;
  /** The name under which the replicas have accepted it; undefined if the sender had none. */
  readonly sender: string | undefined;
  /** Such as `Tender/lot-7`. */
  readonly grain: string;
  readonly readers: readonly string[];
}

export const isDomain = (name: unknown): boolean => typeof name === 'string' && /^[a-z0-9._-]{1,64}$/.test(name);

export const maxReaders = 64;

/** The version, and HPKE's ids of the KEM, the KDF and the AEAD. */
const prefix = Uint8Array.of(1, 0, 0x10, 0, 1, 0, 2);
const secretBytes = 32;
const tagBytes = 16;
const signatureBytes = 64;
const pointBytes = 1 + keyBytes;
const info = toUtf8('OrleansPbft/1 sealed value');

let loadedSuite: CipherSuite<CryptoKey> | undefined;

/** Loaded on first use, so that a page without sealed values need not serve the library. */
async function loadSuite(): Promise<CipherSuite<CryptoKey>> {
  if (loadedSuite) return loadedSuite;
  const hpke = await import('hpke');
  loadedSuite = new hpke.CipherSuite(hpke.KEM_DHKEM_P256_HKDF_SHA256, hpke.KDF_HKDF_SHA256, hpke.AEAD_AES_256_GCM);
  return loadedSuite;
}

/**
 * A domain's public key. Keep the object, because importing a key is slow.
 * @internal
 */
export interface ReaderKey {
  readonly domain: string;
  readonly id: Bytes;
  readonly key: CryptoKey;
}

/** @internal */
export const importReaderKey = async (domain: string, coordinates: Bytes): Promise<ReaderKey> => ({
  domain,
  id: await computeId(coordinates),
  key: await (await loadSuite()).DeserializePublicKey(concat([4], coordinates)),
});

/** The private key that opens the values of one domain, with the keys that it has replaced. */
export class SealingKey {
  readonly #keys: ReadonlyMap<string, CryptoKeyPair>;

  private constructor(keys: ReadonlyMap<string, CryptoKeyPair>) {
    this.#keys = keys;
  }

  /**
   * Reads a key file. Read it again after a rotation.
   * @param pem The text of the file that `pbft keys sealing` has made.
   * @throws TypeError for any other text.
   */
  static async fromPem(pem: string): Promise<SealingKey> {
    const suite = await loadSuite();
    const keys = new Map<string, CryptoKeyPair>();
    const blocks = pem.trim().replace(/^OrleansPbft sealing key\s+/, '');
    for (const block of blocks.split(/(?=-----BEGIN )/)) {
      const imported = await importPKCS8(block, 'ECDH-ES', { extractable: true }).catch(() => undefined);
      const { crv, x = '', y = '', d = '' } = imported ? await exportJWK(imported) : {};
      if (crv !== 'P-256')
        throw new TypeError("Pass the text of a sealing key's file, which has P-256 keys in PKCS #8.");
      const coordinates = concat(base64url.decode(x), base64url.decode(y));
      keys.set(toHex(await computeId(coordinates)), {
        privateKey: await suite.DeserializePrivateKey(base64url.decode(d)),
        publicKey: await suite.DeserializePublicKey(concat([4], coordinates)),
      });
    }
    return new SealingKey(keys);
  }

  /**
   * Verifies a value's signature, and decrypts it. Take the value from a verified result, because only the replicas
   * know whether its key has the sender's name.
   * @throws SealingError if this is not the key of a reader, or the value is damaged.
   */
  async open(sealed: Sealed): Promise<Opened> {
    const { header, commitment, readers, wraps, content, sender, grain } = await verify(sealed);
    const index = readers.findIndex(({ id }) => this.#keys.has(id));
    const [own, wrap] = [this.#keys.get(readers[index]?.id ?? ''), wraps[index]];
    if (!own || !wrap)
      throw new SealingError(
        `This sealing key cannot open the value, which is sealed for ${readers.map(({ domain, id }) => `${domain} (key ${id})`).join(' and ')}. Use the current key file of such a domain.`,
      );
    const suite = await loadSuite();
    try {
      const secret = await suite.Open(own, wrap.subarray(0, pointBytes), wrap.subarray(pointBytes), {
        info,
        aad: header,
      });
      const derived = await expand(concat(secret));
      check(areEqual(derived.commitment, commitment), 'The key is not the one that the header commits to.');
      const text = decode(new Uint8Array(await subtle().decrypt(cipherOf(header), derived.key, content)));
      // The parser of exact numbers would take such a member for the prototype, which no other reader does.
      JSON.parse(text, (name, member: unknown) => (check(name !== '__proto__', 'It has a prototype.'), member));
      const value = parseJson(text, 'The content');
      check(value !== null, 'The content is null.');
      return { value, sender, grain, readers: readers.map(({ domain }) => domain) };
    } catch {
      // The cause may quote the secret.
      throw new SealingError(
        `The sealed value is damaged, and its sender ${sender ?? 'without a name'} has signed it so. Ask for it to be sealed again.`,
      );
    }
  }
}

/**
 * @param readers In the order of their domains.
 * @internal
 */
export async function createEnvelope(
  json: string,
  signer: Signer,
  { sender, grain, readers }: { sender: string; grain: string; readers: ReaderKey[] },
): Promise<Sealed> {
  const suite = await loadSuite();
  const secret = crypto.getRandomValues(new Uint8Array(secretBytes));
  const { key, commitment } = await expand(secret);
  const text = (value: string) => concat(littleEndian(toUtf8(value).length, 2), value);
  const listed = readers.map(({ domain, id }) => concat(text(domain), id));
  const fingerprint = crypto.getRandomValues(new Uint8Array(idBytes));
  const header = concat(
    prefix,
    signer.coordinates,
    fingerprint,
    commitment,
    text(sender),
    text(grain),
    [readers.length],
    ...listed,
  );
  const wraps = await Promise.all(
    readers.map(async ({ key }) => {
      const wrap = await suite.Seal(key, secret, { info, aad: header });
      return concat(wrap.encapsulatedSecret, wrap.ciphertext);
    }),
  );
  const content = toUtf8(json);
  const padded = new Uint8Array(paddedLength(content.length)).fill(0x20);
  padded.set(content);
  const signed = concat(header, ...wraps, new Uint8Array(await subtle().encrypt(cipherOf(header), key, padded)));
  const envelope = toBase64(concat(signed, await signer.sign(await statementOf(signed))));
  return { sealedFor: readers.map(({ domain }) => domain), envelope };
}

/** Reads the parts of a value, and throws a {@link VerificationError} unless it has the form of a sealed one. */
export function parseEnvelope(sealed: unknown) {
  const { envelope, sealedFor, ...others } = asObject(sealed, 'It');
  const bytes = fromBase64(envelope, 'Its envelope');
  const signed = bytes.subarray(0, -signatureBytes);
  const reader = new Reader(signed, 'Its envelope');
  check(areEqual(reader.bytes(prefix.length), prefix), 'Its version is unknown.');
  const signer = reader.bytes(keyBytes);
  reader.bytes(idBytes);
  const commitment = reader.bytes(secretBytes);
  const [sender, grain] = [decode(reader.prefixed(2)), decode(reader.prefixed(2))];
  const readers = Array.from({ length: reader.number(1) }, () => ({
    domain: decode(reader.prefixed(2)),
    id: toHex(reader.bytes(idBytes)),
  }));
  const header = signed.subarray(0, signed.length - reader.rest.length);
  const wraps = readers.map(() => reader.bytes(pointBytes + secretBytes + tagBytes));
  const content = reader.rest;
  const domains = readers.map(({ domain }) => domain);
  check(
    Object.keys(others).length === 0 &&
      domains.length >= 1 &&
      domains.length <= maxReaders &&
      domains.every((domain, i) => isDomain(domain) && (domains[i - 1] ?? '') < domain) &&
      JSON.stringify(sealedFor) === JSON.stringify(domains) &&
      content.length === paddedLength(content.length - tagBytes) + tagBytes,
    'Its parts do not fit together.',
  );
  const signature = bytes.subarray(-signatureBytes);
  return {
    signed,
    signature,
    signer,
    header,
    commitment,
    readers,
    wraps,
    content,
    grain,
    sender: sender === '' ? undefined : sender,
  };
}

/** Returns the x ‖ y of a published key and the id of its signer, and throws unless its signature is valid. */
export async function verifyPublication(domain: string, published: unknown) {
  const { version, key, authority, signature } = asObject(published, 'It');
  const [coordinates, signer] = [fromHex(key, keyBytes, 'The key'), fromHex(authority, keyBytes, 'Its signer')];
  const statement = toUtf8(
    `OrleansPbft/1 statement\0sealing key\0${domain}\0${String(version)}\0${toHex(coordinates)}`,
  );
  check(
    typeof version === 'number' &&
      (await isSignedBy(await importKey(signer), fromHex(signature, signatureBytes, 'Its signature'), statement)),
    'Its signature is invalid.',
  );
  return { key: coordinates, version, authority: toHex(await computeId(signer)) };
}

async function verify(sealed: Sealed) {
  try {
    const parts = parseEnvelope(sealed);
    check(
      await isSignedBy(await importKey(parts.signer), parts.signature, await statementOf(parts.signed)),
      'Its signature is invalid.',
    );
    return parts;
  } catch (cause) {
    if (!(cause instanceof VerificationError)) throw cause;
    throw new SealingError(`The sealed value is damaged. ${cause.message} Read it from the cluster again.`, { cause });
  }
}

async function expand(secret: Bytes): Promise<{ key: CryptoKey; commitment: Bytes }> {
  const input = await subtle().importKey('raw', secret, 'HKDF', false, ['deriveBits']);
  const hkdf = { name: 'HKDF', hash: 'SHA-256', salt: new Uint8Array(), info };
  const derived = new Uint8Array(await subtle().deriveBits(hkdf, input, 2 * 8 * secretBytes));
  const key = await subtle().importKey('raw', derived.subarray(0, secretBytes), 'AES-GCM', false, [
    'encrypt',
    'decrypt',
  ]);
  return { key, commitment: derived.subarray(secretBytes) };
}

/** Padmé, from 256 bytes. */
function paddedLength(length: number): number {
  const log2 = (number: number) => 31 - Math.clz32(number);
  const least = Math.max(length, 256);
  const mask = (1 << (log2(least) - log2(log2(least)) - 1)) - 1;
  return (least + mask) & ~mask;
}

function decode(bytes: Bytes): string {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch (cause) {
    throw new VerificationError('A text is not UTF-8.', { cause });
  }
}

/** Each key encrypts one message, so the nonce is zero. */
const cipherOf = (header: Bytes) => ({ name: 'AES-GCM', iv: new Uint8Array(12), additionalData: header });

const statementOf = async (signed: Bytes) => toUtf8(`OrleansPbft/1 statement\0seal\0${toHex(await sha256(signed))}`);
