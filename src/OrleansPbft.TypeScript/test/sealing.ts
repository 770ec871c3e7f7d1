// Runs in Node.js and in the browser. docs/reference/sealed-format.md describes the vectors.
import { Cluster, HttpRelay, type Sealed, Sealer, SealingError, SealingKey, Signer, SigningClient } from 'orleanspbft';

export interface SealedVectors {
  keys: Record<string, string>;
  published: { domain: string }[];
  values: { name: string; sealed: Sealed; opens: Record<string, unknown> }[];
}

/** Returns what each key opens, in the shape of the vectors. */
export async function openAll({ keys, values }: SealedVectors): Promise<SealedVectors['values']> {
  const results = [];
  for (const { name, sealed } of values) {
    const opens: Record<string, unknown> = {};
    for (const [domain, pem] of Object.entries(keys))
      await (await SealingKey.fromPem(pem)).open(sealed).then(
        ({ value }) => (opens[domain] = value),
        (failure: unknown) => {
          if (!(failure instanceof SealingError)) throw failure;
        },
      );
    results.push({ name, sealed, opens });
  }
  return results;
}

export async function sealInPage(clusterFile: string, value: unknown): Promise<Sealed> {
  const signer = await Signer.fromKeyPair(await Signer.generateKeyPair());
  const client = new SigningClient({
    cluster: await Cluster.parse(clusterFile),
    signer,
    relay: new HttpRelay('/relay'),
  });
  return new Sealer(client).seal(value, { grain: 'Tender', key: 'lot-7', readers: ['shop', 'bank'] });
}
