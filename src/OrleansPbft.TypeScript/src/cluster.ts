import { check, toHex } from './bytes.js';
import { type Epoch, type Position, followEpoch, hasSettings, readFoundingEpoch, readLocalEpoch } from './epoch.js';
import { asArray, asCounter, asObject, parseObject } from './json.js';

/** These versions of the cluster file differ in nothing that a verifier reads. */
const fileVersions: readonly unknown[] = [4, 5];

/** The members' public keys, on which all verification rests. It learns later epochs from receipts, so reuse it. */
export class Cluster {
  /** 32 hexadecimal digits. The id is a digest of the first keys, so it does not show that later keys are current. */
  readonly id: string;
  readonly #epochs: [Epoch, ...Epoch[]];

  private constructor(founding: Epoch) {
    this.id = toHex(founding.id);
    this.#epochs = [founding];
  }

  /** The newest epoch that has been proven, from 0. Each change of members, keys, options or code begins an epoch. */
  get epoch(): number {
    return this.#epochs.length - 1;
  }

  /**
   * Reads a cluster's keys. Get the text from a source that you trust, and not from the relay. The right {@link id} is
   * not enough: a file can leave out later epochs, and retired keys can sign false ones.
   * @param text The cluster's newest `cluster.json`, or an answer to `GET /v1/cluster`.
   * @throws VerificationError if the text is malformed, or its keys do not follow from its founding.
   */
  static async parse(text: string): Promise<Cluster> {
    if (typeof text !== 'string') throw new TypeError("Pass the cluster file's text, such as JSON.stringify(file).");
    const file = parseObject(text, 'The cluster file');
    check(
      'clusterId' in file || fileVersions.includes(file.version),
      'The cluster file has an unknown version. Pass the text of cluster.json, or use a newer release.',
    );
    const founding = file.founding ?? file.configuration;
    const cluster = new Cluster(await (founding ? readFoundingEpoch(founding) : readLocalEpoch(file)));
    check(
      cluster.id === (file.clusterId ?? file.id),
      'The cluster file was changed: its id is not that of its keys and settings. Get it again.',
    );
    const newest = await cluster.follow(asArray(file.epochs ?? [], "The cluster's epochs"));
    check(
      !file.configuration || (await hasSettings(newest, file.configuration)),
      "The cluster file's keys do not follow from its founding. Get the cluster's cluster.json from a source that you trust, and use that.",
    );
    return cluster;
  }

  /**
   * Returns the epoch that follows the untrusted certificates of all earlier epochs. Known epochs are never replaced.
   * @internal
   */
  async follow(certificates: readonly unknown[]): Promise<Epoch> {
    let epoch = this.#epochs[0];
    for (const [ended, certificate] of certificates.entries()) {
      const next = this.#epochs[ended + 1] ?? (await followEpoch(epoch, certificate));
      epoch = this.#epochs[ended + 1] ??= next; // another receipt may have proven the epoch meanwhile
    }
    return epoch;
  }

  /** @internal */
  get newest(): Epoch {
    return this.#epochs.at(-1) ?? this.#epochs[0];
  }

  /**
   * Adds the known certificates of those following epochs that had ended before an entry.
   * @internal
   */
  extendTo(entry: Position, certificates: readonly unknown[]): unknown[] {
    const extended = [...certificates];
    for (const { start, certificate } of this.#epochs.slice(certificates.length + 1)) {
      if (!start || (entry.sequence <= start.sequence && entry.microseconds <= start.microseconds)) break;
      extended.push(certificate);
    }
    return extended;
  }

  /**
   * Puts the verified certificates up to a known epoch before the later ones in a relay's answer.
   * @internal
   */
  complete(knownEpoch: number, answer: readonly unknown[]): unknown[] {
    const start = this.#epochs[knownEpoch]?.start?.sequence ?? 0n;
    const later = answer.filter((certificate) => {
      const { sequence } = asObject(asObject(certificate, "An epoch's certificate").state, "An epoch's last state");
      return asCounter(sequence, "A state's sequence number") > start;
    });
    return [...this.certificatesUpTo(knownEpoch), ...later];
  }

  /**
   * Returns the verified certificates that lead to a known epoch.
   * @internal
   */
  certificatesUpTo(epoch: number): unknown[] {
    return this.#epochs.slice(1, epoch + 1).map(({ certificate }) => certificate);
  }
}
