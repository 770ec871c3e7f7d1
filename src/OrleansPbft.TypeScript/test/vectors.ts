// Runs in Node.js and in the browser. docs/reference/signed-call-format.md describes the vectors.
import {
  CallExpiredError,
  CallFailedError,
  CallIdConflictError,
  Cluster,
  Commitment,
  OutcomeUnknownError,
  Signer,
  SigningClient,
  VerificationError,
  type VerifiedReceipt,
  verifyHistoryProof,
} from 'orleanspbft';

export interface Vectors {
  signer: { jwk: { kty: string; crv: string; x: string; y: string; d: string }; id: string };
  clusters: Record<string, unknown>;
  consents: { name: string; to: string; consent: string }[];
  tokens: { name: string; token: string; valid: boolean }[];
  receipts: {
    name: string;
    cluster: string;
    token: string;
    receipt: string;
    outcome: string;
    result?: string | null;
  }[];
  histories: { name: string; cluster: string; receipt: string; numbers: number[] | null; isComplete?: boolean }[];
  commitments: { salt: string; grain: string; committer: string; text?: string; value: string; commitment: string }[];
}

const outcomes: Record<string, string> = {
  CallFailedError: 'failed',
  CallExpiredError: 'expired',
  CallIdConflictError: 'conflict',
};

export async function importKeys({ signer: { jwk } }: Vectors): Promise<CryptoKeyPair> {
  const { kty, crv, x, y } = jwk;
  const algorithm = { name: 'ECDSA', namedCurve: crv };
  return {
    publicKey: await crypto.subtle.importKey('jwk', { kty, crv, x, y }, algorithm, true, ['verify']),
    privateKey: await crypto.subtle.importKey('jwk', jwk, algorithm, false, ['sign']),
  };
}

/** Returns what the package computes, and what the vectors expect, in the same shape. */
export async function evaluate(vectors: Vectors): Promise<{ actual: unknown[]; expected: unknown[] }> {
  const signer = await Signer.fromKeyPair(await importKeys(vectors));
  const trust = (name: string) => Cluster.parse(JSON.stringify(vectors.clusters[name]));
  const actual: unknown[] = [signer.id];
  const expected: unknown[] = [vectors.signer.id];

  for (const { name, cluster, token, receipt, outcome, result } of vectors.receipts) {
    const relay = { getId: () => Promise.resolve(''), send: () => Promise.resolve(receipt) };
    actual.push([
      name,
      ...(await outcomeOf(new SigningClient({ cluster: await trust(cluster), signer, relay }), token)),
    ]);
    expected.push([name, outcome, result ?? null]);
  }
  for (const { name, cluster, receipt, numbers, isComplete = false } of vectors.histories) {
    actual.push([name, ...(await numbersIn(receipt, await trust(cluster)))]);
    expected.push([name, numbers, isComplete]);
  }
  for (const { salt, grain, committer, text, value, commitment } of vectors.commitments) {
    actual.push(await Commitment.create({ salt: decode(salt), grain, committer, value: text ?? decode(value) }));
    expected.push(commitment);
  }
  return { actual, expected };
}

const decode = (base64: string) => Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));

async function outcomeOf(client: SigningClient, token: string) {
  const resultIn = ({ receipt }: { receipt: VerifiedReceipt }) => new TextDecoder().decode(receipt.call?.result);
  try {
    return ['returned', resultIn(await client.send(token))];
  } catch (error) {
    if (error instanceof CallFailedError || error instanceof CallExpiredError || error instanceof CallIdConflictError)
      return [outcomes[error.name], resultIn(error)];
    if (error instanceof OutcomeUnknownError) return ['unknown', null];
    throw error;
  }
}

async function numbersIn(receipt: string, cluster: Cluster) {
  try {
    const { entries, isComplete } = (await verifyHistoryProof(receipt, cluster)).value;
    return [entries.map(({ number }) => number), isComplete];
  } catch (error) {
    if (error instanceof VerificationError) return [null, false];
    throw error;
  }
}
