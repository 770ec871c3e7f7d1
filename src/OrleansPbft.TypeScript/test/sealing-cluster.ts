import { createHash } from 'node:crypto';
import { decodeJwt } from 'jose';
import { FakeCluster, returned } from './fake-cluster.js';
import type { SealedVectors } from './sealing.js';
import { readShared } from './support.js';

export const sealedVectors = JSON.parse(readShared('vectors/sealed-values.json')) as SealedVectors;

const idOf = (published: object) =>
  createHash('sha256')
    .update(Buffer.from((published as { authority: string }).authority, 'hex'))
    .digest('hex')
    .slice(0, 32);

/** Each domain of the vectors has its authority. */
export const createSealingCluster = () =>
  new FakeCluster(
    4,
    Object.fromEntries(sealedVectors.published.map((one) => [`domain:${one.domain}:keys`, idOf(one)])),
  );

/** Answers the reads of a sealer; undefined for other calls. */
export function answerSealer(token: string, published = sealedVectors.published): string | undefined {
  const { call, args } = decodeJwt<{ call: { call: string; args: unknown[] } }>(token).call;
  if (call === 'WhoAmI') return returned('{"name":"ada@bank"}');
  const newest = published.filter(({ domain }) => domain === args[0]).slice(-1);
  return call === 'GetSealingKey' ? returned(JSON.stringify(newest)) : undefined;
}
