import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  Cluster,
  RetiredKeysError,
  VerificationError,
  type VerifyOptions,
  verifyHistoryProof,
  verifyReceipt,
} from 'orleanspbft';
import { readShared } from './support.js';

const { clusters, proofs } = JSON.parse(readShared('vectors/proofs.json')) as {
  clusters: Record<string, unknown>;
  proofs: { name: string; cluster: string; receipt: string; verdict: string }[];
};

for (const { name, cluster, receipt, verdict } of proofs) {
  test(`${name} has the same verdict as in .NET`, async () => {
    const verify = name.includes('history') ? verifyHistoryProof : verifyReceipt;
    const judge = async (options?: VerifyOptions) => {
      try {
        await verify(receipt, await Cluster.parse(JSON.stringify(clusters[cluster])), options);
        return 'valid';
      } catch (error) {
        if (error instanceof RetiredKeysError) return 'retired';
        if (error instanceof VerificationError) return 'invalid';
        throw error;
      }
    };
    assert.equal(await judge(), verdict);
    assert.equal(await judge({ trustRetiredKeys: true }), verdict === 'retired' ? 'valid' : verdict);
  });
}
