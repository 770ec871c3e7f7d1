import { check, toHex } from './bytes.js';
import { type Epoch, followEpoch, readFoundingEpoch, readLocalEpoch } from './epoch.js';
import { asArray, parseObject } from './json.js';

/** These versions of the cluster file differ in nothing that a verifier reads. */
const fileVersions: readonly unknown[] = [4, 5];

/** The members' public keys, on which all verification rests. It learns later epochs from receipts, so reuse it. */
export class Cluster {
  /** 32 hexadecimal digits. The id is a digest of the first keys, from which all later keys are proven. */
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
   * Reads a cluster's keys. Do not take the text from the relay, unless you compare {@link id} with a value you trust.
   * @param text Any version of the cluster's `cluster.json`, or an answer to `GET /v1/cluster`.
   * @throws VerificationError if the text is malformed, or was changed.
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
    await cluster.follow(asArray(file.epochs ?? [], "The cluster's epochs"));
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

  /**
   * Returns the verified certificates that lead to a known epoch.
   * @internal
   */
  certificatesUpTo(epoch: number): unknown[] {
    return this.#epochs.slice(1, epoch + 1).map(({ certificate }) => certificate);
  }
}
