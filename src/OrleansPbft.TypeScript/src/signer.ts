import { CompactSign, base64url, exportJWK, importPKCS8 } from 'jose';
import { type Bytes, concat, toHex, toUtf8 } from './bytes.js';
import { computeId, ecdsa, exportKey, fromDer, importKey, isSignedBy, keyBytes, subtle } from './crypto.js';

/** Signs a message, not its digest, with ECDSA, P-256 and SHA-256. The signature is r ‖ s in 64 bytes, or DER. */
export type SignCallback = (message: Bytes) => Promise<Uint8Array | ArrayBuffer>;

/** A user's key. */
export class Signer {
  readonly #coordinates: Bytes;
  readonly #publicKey: CryptoKey;
  readonly #privateKey: CryptoKey | SignCallback;

  private constructor(
    /** The key's id in 32 hexadecimal digits, which grains see as `Caller`. */
    readonly id: string,
    coordinates: Bytes,
    publicKey: CryptoKey,
    privateKey: CryptoKey | SignCallback,
  ) {
    this.#coordinates = coordinates;
    this.#publicKey = publicKey;
    this.#privateKey = privateKey;
  }

  /** Makes keys whose private part cannot be exported. A browser can keep them in IndexedDB. */
  static generateKeyPair(): Promise<CryptoKeyPair> {
    return subtle().generateKey(ecdsa, false, ['sign', 'verify']);
  }

  /**
   * Signs with WebCrypto keys.
   * @param keys Such as those from {@link generateKeyPair}.
   * @throws TypeError unless they are keys for ECDSA with P-256.
   */
  static fromKeyPair({ publicKey, privateKey }: CryptoKeyPair): Promise<Signer> {
    return Signer.#create(publicKey, privateKey);
  }

  /**
   * Signs with a stored key.
   * @param pem An unencrypted P-256 key in PKCS #8, which begins with `-----BEGIN PRIVATE KEY-----`.
   * @throws TypeError for any other text.
   */
  static async fromPem(pem: string): Promise<Signer> {
    const privateKey = await importPKCS8(pem, 'ES256', { extractable: true }).catch((cause: unknown) => {
      throw new TypeError("Pass the text of an unencrypted P-256 key in PKCS #8. 'openssl pkey' converts to that.", {
        cause,
      });
    });
    const { x = '', y = '' } = await exportJWK(privateKey);
    return Signer.#create(await importKey(concat(base64url.decode(x), base64url.decode(y))), privateKey);
  }

  /**
   * Signs with a key that is kept elsewhere, such as in a key vault. Each signature is checked before it is used.
   * @throws TypeError unless the public key is one for ECDSA with P-256.
   */
  static fromCallback(publicKey: CryptoKey, sign: SignCallback): Promise<Signer> {
    return Signer.#create(publicKey, sign);
  }

  /**
   * Signs the consent that a domain's authority needs to give this key one name. The text is not secret.
   * @param name The whole name, such as `ada@bank`. The imported name `ada` of that domain is written `ada@@bank`.
   * @throws RangeError if the name is malformed.
   */
  async createConsent(name: string): Promise<string> {
    // A user who moves from a server keeps her name, in any script. The replicas have the exact rule.
    if (name.length > 320 || !/^([^@\p{Cc}\p{Cs}]+|[\w.:-]{1,64}@)@[a-z0-9._-]{1,64}$/u.test(name))
      throw new RangeError(
        'Pass the whole name, such as ada@bank. It has at most 320 characters and no control characters, and its domain has no capitals.',
      );
    const signature = await this.sign(toUtf8(`OrleansPbft/1 statement\0consent\0${name}`));
    return `${name}:${toHex(this.#coordinates)}:${toHex(signature)}`;
  }

  /**
   * Returns a compact JWS that has the public key in its header.
   * @internal
   */
  async createToken(payload: string): Promise<string> {
    const x = base64url.encode(this.#coordinates.subarray(0, keyBytes / 2));
    const y = base64url.encode(this.#coordinates.subarray(keyBytes / 2));
    const header = { alg: 'ES256', typ: 'pbft-call+jwt', jwk: { kty: 'EC', crv: 'P-256', x, y } };
    if (typeof this.#privateKey !== 'function')
      return new CompactSign(toUtf8(payload)).setProtectedHeader(header).sign(this.#privateKey);

    // jose signs only with keys that it is given (RFC 7515, section 5.1, has these steps).
    const input = `${base64url.encode(JSON.stringify(header))}.${base64url.encode(payload)}`;
    return `${input}.${base64url.encode(await this.sign(toUtf8(input)))}`;
  }

  static async #create(publicKey: CryptoKey | undefined, privateKey: CryptoKey | SignCallback): Promise<Signer> {
    if (!publicKey) throw new TypeError('A signer needs the public key too. For a stored private key, use fromPem.');
    const { name, namedCurve } = { ...(publicKey.algorithm as EcKeyAlgorithm) };
    if (name !== ecdsa.name || namedCurve !== ecdsa.namedCurve || publicKey.type !== 'public' || !publicKey.extractable)
      throw new TypeError('A signer needs an extractable public CryptoKey for ECDSA with P-256.');
    const coordinates = await exportKey(publicKey);
    return new Signer(toHex(await computeId(coordinates)), coordinates, publicKey, privateKey);
  }

  /** @internal */
  get coordinates(): Bytes {
    return this.#coordinates;
  }

  /** @internal */
  async sign(message: Bytes): Promise<Bytes> {
    const key = this.#privateKey;
    const signed = new Uint8Array(
      await (typeof key === 'function' ? key(message) : subtle().sign(ecdsa, key, message)),
    );
    const signature = fromDer(signed) ?? signed;
    if (!(await isSignedBy(this.#publicKey, signature, message)))
      throw new TypeError(
        'The signature does not fit the public key. Sign the message with its private key and SHA-256.',
      );
    return signature;
  }
}
