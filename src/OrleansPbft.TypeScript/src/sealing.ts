import { hasLoneSurrogate } from './bytes.js';
import type { SendOptions, SigningClient } from './client.js';
import { type Sealed, createEnvelope, importReaderKey, isDomain, maxReaders, verifyPublication } from './envelope.js';
import { SealingError } from './errors.js';
import { asArray, toJson } from './json.js';
import type { Grains } from './openapi.js';

export { type Opened, type Sealed, SealingKey } from './envelope.js';

/** For so long, an answer of the replicas is used again. */
const lifetimeMilliseconds = 60_000;

/** Where a sealed value goes, and who can read it. */
export interface SealOptions extends SendOptions {
  /** The type of the grain that will be called with the value. */
  readonly grain: string;
  /** Its key, with a number without leading zeros, and a GUID in lower case. */
  readonly key: string;
  /** 1 to 64 domains. Include your own if you want to read the value later. */
  readonly readers: readonly string[];
}

/** Seals values with a client's key. */
export class Sealer<Api extends Grains = Grains> {
  readonly #client: SigningClient<Api>;
  readonly #answers = new Map<string, { value: unknown; readAt: number }>();
  readonly #keys = new Map<string, { published: unknown; verified: Awaited<ReturnType<typeof verifyKey>> }>();
  readonly #versions = new Map<string, number>();

  /** @param client It then refuses a plaintext in place of a sealed value, even in a local cluster. */
  constructor(client: SigningClient<Api>) {
    this.#client = client;
    client.hasSealer = true;
  }

  /**
   * Encrypts and signs a value, and does not send it. To repeat a call with an id, pass the same sealed value.
   * @param value Has the form of an argument. Nothing checks it against the type that its readers expect.
   * @throws SealingError if a reader has no key that its authority in the cluster file has signed.
   * @throws RelayError if the keys could not be read.
   */
  async seal(value: unknown, { grain, key, readers, ...options }: SealOptions): Promise<Sealed> {
    if (value === null || value === undefined) throw new TypeError('A sealed value cannot be null.');
    if (typeof grain !== 'string' || typeof key !== 'string' || hasLoneSurrogate(key) || key.length > 1024)
      throw new TypeError("Pass the grain's type, and its key as a string of at most 1,024 characters.");
    const json = toJson(value);
    const domains = [...new Set(readers)].sort();
    if (typeof readers === 'string' || domains.length < 1 || domains.length > maxReaders || !domains.every(isDomain))
      throw new RangeError(`Name 1 to ${maxReaders} domains as readers, such as ['bank'].`);
    const [own, keys] = await Promise.all([
      this.#read(options, 'WhoAmI'),
      Promise.all(domains.map((domain) => this.#keyOf(domain, options))),
    ]);
    const sender = (own as { name: string }).name;
    return createEnvelope(json, this.#client.options.signer, { sender, grain: `${grain}/${key}`, readers: keys });
  }

  async #keyOf(domain: string, options: SendOptions) {
    const [published] = asArray(await this.#read(options, 'GetSealingKey', domain), 'The answer');
    if (!published)
      throw new SealingError(
        `The domain ${domain} is unknown, or has published no sealing key. Check its name, or let its authority run 'pbft keys sealing'.`,
      );
    let known = this.#keys.get(domain);
    if (known?.published !== published)
      this.#keys.set(domain, (known = { published, verified: await verifyKey(domain, published) }));
    const { key, version, authority } = known.verified;
    // A local cluster has no settings, and one owner of all its replicas.
    const { settings } = this.#client.options.cluster.newest;
    const authorities = settings.get(`domain:${domain}:keys`) ?? settings.get('roleAuthority');
    if (settings.size > 0 && !authorities?.split(',').includes(authority))
      throw new SealingError(
        `The sealing key of ${domain} is signed by ${authority}, which your cluster file does not name as its authority. If that domain has replaced its authority's key, it must run 'pbft keys sealing' again.`,
      );
    if (version < (this.#versions.get(domain + authority) ?? 0))
      throw new SealingError(
        `The replicas offer a sealing key of ${domain} that a later one has replaced. Tell the members.`,
      );
    this.#versions.set(domain + authority, version);
    return key;
  }

  async #read(options: SendOptions, call: string, ...args: string[]): Promise<unknown> {
    const [name, readAt] = [JSON.stringify([call, args]), Date.now()];
    const known = this.#answers.get(name);
    if (known && Math.abs(readAt - known.readAt) < lifetimeMilliseconds) return known.value;
    const value = await this.#client.readAhead(call, args, options);
    if (!Array.isArray(value) || value.length > 0) this.#answers.set(name, { value, readAt }); // a key may come soon
    return value;
  }
}

async function verifyKey(domain: string, published: unknown) {
  const { key, version, authority } = await verifyPublication(domain, published).catch((cause: unknown) => {
    throw new SealingError(
      `The sealing key of ${domain} has no valid signature, so the replicas lie. Tell the members.`,
      { cause },
    );
  });
  return { key: await importReaderKey(domain, key), version, authority };
}
