import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EmbeddedJWK, compactVerify } from 'jose';
import { Cluster, Signer, SigningClient } from 'orleanspbft';
import { relayId } from './fake-cluster.js';
import { readShared } from './support.js';
import { type Vectors, evaluate, importKeys } from './vectors.js';

const vectors = JSON.parse(readShared('vectors/signed-calls.json')) as Vectors;
const keys = await importKeys(vectors);
const algorithm = { name: 'ECDSA', hash: 'SHA-256' };

test('receipts, histories and commitments mean what they mean in .NET', async () => {
  const { actual, expected } = await evaluate(vectors);
  assert.deepEqual(actual, expected);
  assert.deepEqual(
    new Set(vectors.receipts.map(({ outcome }) => outcome)),
    new Set(['returned', 'failed', 'expired', 'conflict', 'unknown']),
  );
});

test('a standard library verifies each valid token', async () => {
  for (const { token } of vectors.tokens.filter(({ valid }) => valid)) await compactVerify(token, EmbeddedJWK);
});

// Signatures are random, so the next tests compare what is signed. Their messages have the text for a new vector.
for (const [name, signer] of Object.entries({
  'typescript with a key': await Signer.fromKeyPair(keys),
  'typescript with a callback': await Signer.fromCallback(keys.publicKey, (message) =>
    crypto.subtle.sign(algorithm, keys.privateKey, message),
  ),
})) {
  test(`the token '${name}', which .NET verifies, is what this package signs`, async (context) => {
    context.mock.method(Date, 'now', () => Date.UTC(2030, 0));
    const cluster = await Cluster.parse(readShared('frozen/1.0.0-rc.3/cluster.json'));
    const relay = { getId: () => Promise.resolve(relayId), send: () => Promise.resolve('') };
    const account = new SigningClient({ cluster, signer, relay }).grain('Account', 'zoë@bank');
    const token = await account.sign('Withdraw', { cents: 2n ** 63n - 1n, memo: '"🎁"\n' }, { id: 'invoice-17' });

    const recorded = vectors.tokens.find((vector) => vector.name === name && vector.valid);
    assert.deepEqual(token.split('.', 2), recorded?.token.split('.', 2), `The token is now ${token}`);
    await compactVerify(token, keys.publicKey);
  });
}

test("this package's consents sign the same statement as those that .NET verifies", async () => {
  const fresh = await (await Signer.fromKeyPair(keys)).createConsent('ada@bank');
  const recorded = vectors.consents.find(({ name }) => name === 'typescript');
  assert.deepEqual(fresh.split(':', 2), recorded?.consent.split(':', 2), `The consent is now ${fresh}`);

  for (const { to, consent } of vectors.consents) {
    // A signer refuses a callback's signature of any other statement.
    const signer = await Signer.fromCallback(keys.publicKey, () =>
      Promise.resolve(Buffer.from(consent.slice(-128), 'hex')),
    );
    assert.equal(await signer.createConsent(to), consent);
  }
});
