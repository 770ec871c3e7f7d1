import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AEAD_AES_256_GCM, CipherSuite, KDF_HKDF_SHA256, KEM_DHKEM_P256_HKDF_SHA256 } from 'hpke';
import { decodeJwt } from 'jose';
import { FileUpload, Sealer, SealingError, SealingKey } from 'orleanspbft';
import { FakeCluster, returned } from './fake-cluster.js';
import { answerSealer, createSealingCluster, sealedVectors } from './sealing-cluster.js';
import { openAll } from './sealing.js';
import { failureOf } from './support.js';

const target = { grain: 'Tender', key: 'lot-7', readers: ['bank'] };
const schema = `grain Tender type=string
  call Offer
    parameter 0 name=price type=sealed<int64>?
    parameter 1 name=parts type=map<string,list<Part>>?
    parameter 2 name=pair type=tuple<string,sealed<string>>?
  class Part
    member note type=string
    derived hidden name=Hidden type=Hidden
  class Hidden base=Part
    member note type=string
    member 0 name=cost type=sealed<int64>
`;

async function connect(fake = createSealingCluster(), published = () => sealedVectors.published) {
  const sent: string[] = [];
  const client = await fake.connect((token) => {
    const { call } = decodeJwt<{ call: { grain: string; call: string } }>(token);
    if (call.grain) sent.push(call.call);
    const other = returned(call.call === 'GetSchema' ? JSON.stringify(schema) : 'null');
    return fake.receipt(token, answerSealer(token, published()) ?? other);
  });
  return { client, sealer: new Sealer(client), sent };
}

test('the library opens the vector of RFC 9180 for this suite', async () => {
  const hex = (text: string) => Uint8Array.from(Buffer.from(text, 'hex'));
  const suite = new CipherSuite(KEM_DHKEM_P256_HKDF_SHA256, KDF_HKDF_SHA256, AEAD_AES_256_GCM);
  const opened = await suite.Open(
    await suite.DeriveKeyPair(hex('a0ce15d49e28bd47a18a97e147582d814b08cbe00109fed5ec27d1b4e9f6f5e3')),
    hex(
      '04c06b4f6bebc7bb495cb797ab753f911aff80aefb86fd8b6fcc35525f3ab5f03e0b21bd31a86c6048af3cb2d98e0d3bf01da5cc4c39ff5370d331a4f1f7d5a4e0',
    ),
    hex('58c61a45059d0c5704560e9d88b564a8b63f1364b8d1fcb3c4c6ddc1d291742465e902cd216f8908da49f8f96f'),
    { info: Buffer.from('Ode on a Grecian Urn'), aad: Buffer.from('Count-0') },
  );
  assert.equal(Buffer.from(opened).toString(), 'Beauty is truth, truth beauty');
});

test('each key opens what it opens in .NET', async () => {
  assert.deepEqual(await openAll(sealedVectors), sealedVectors.values);
});

test('a reader gets the value with its sender and grain, and nobody else does', async () => {
  const { sealer } = await connect();
  const sealed = await sealer.seal({ cents: 2n ** 60n }, target);

  assert.deepEqual(await (await SealingKey.fromPem(sealedVectors.keys.bank ?? '')).open(sealed), {
    value: { cents: String(2n ** 60n) },
    sender: 'ada@bank',
    grain: 'Tender/lot-7',
    readers: ['bank'],
  });
  const other = await SealingKey.fromPem(sealedVectors.keys.shop ?? '');
  assert.match((await failureOf(SealingError, other.open(sealed))).message, /sealed for bank \(key/);
  await failureOf(TypeError, SealingKey.fromPem('no key'));
});

test('nothing is sealed for a key that is unknown, forged, foreign or replaced', async (context) => {
  const refusal = async (sealer: Sealer, readers = ['bank']) =>
    (await failureOf(SealingError, sealer.seal(1, { ...target, readers }))).message;
  const [old, current, shop] = sealedVectors.published;
  assert.ok(old && current && shop);

  assert.match(await refusal((await connect()).sealer, ['mint']), /mint is unknown/);
  assert.match(
    await refusal((await connect(undefined, () => [{ ...shop, domain: 'bank' }])).sealer),
    /no valid signature/,
  );
  assert.match(await refusal((await connect(new FakeCluster())).sealer), /does not name as its authority/);

  let offered = current;
  const { sealer } = await connect(undefined, () => [offered]);
  await sealer.seal(1, target);
  offered = old;
  const later = Date.now() + 61_000;
  context.mock.method(Date, 'now', () => later);
  assert.match(await refusal(sealer), /a later one has replaced/);
});

test("a reader's key is verified and imported once for each answer of the replicas", async (context) => {
  const { sealer } = await connect();
  const bank = Buffer.from(`04${(sealedVectors.published[1] as { key?: string }).key}`, 'hex');
  await sealer.seal(1, target);
  const [imports, verifications] = [
    context.mock.method(crypto.subtle, 'importKey'),
    context.mock.method(crypto.subtle, 'verify'),
  ];
  const countImports = () =>
    imports.mock.calls.filter(({ arguments: [, key] }) => key instanceof Uint8Array && bank.equals(key)).length;

  await sealer.seal(2, target);
  assert.deepEqual([countImports(), verifications.mock.callCount()], [0, 1]); // a signer checks its own signature

  const later = Date.now() + 61_000;
  context.mock.method(Date, 'now', () => later);
  await sealer.seal(3, target);
  assert.equal(countImports(), 1);
});

test('a plaintext in place of a sealed value is not sent, however deep or misspelled', async () => {
  const { client, sealer, sent } = await connect();
  const tender = client.grain('Tender', 'lot-7');
  const sealed = await sealer.seal(1, target);

  for (const args of [
    { price: 'secret' },
    { Price: 'secret' },
    { price: { ...sealed, value: 'secret' } },
    { parts: { a: [{ $type: 'hidden', cost: 'secret' }] } },
    { parts: { a: [{ cost: 'secret' }] } },
    { parts: [{ key: 'a', value: [{ $type: 'hidden', cost: 'secret' }] }] },
    { parts: 'secret' },
    { pair: { item1: 'a', item2: 'secret' } },
    { pair: ['a', 'secret'] },
  ]) {
    assert.doesNotMatch((await failureOf(SealingError, tender.call('Offer', args))).message, /secret\b/);
    await failureOf(SealingError, tender.sign('Offer', args));
  }
  assert.deepEqual(sent, []);

  const parts = { a: [{ note: 'open' }, { $type: 'hidden', note: 'open', cost: sealed }] };
  await tender.call('Offer', { price: sealed, parts, pair: { item1: 'a', item2: sealed } });
  assert.deepEqual(sent, ['Offer']);
});

test('a client without a sealer refuses a plaintext from FormatVersion 3 on, and reads each schema once', async () => {
  const send = async (version: string) => {
    const [fake, sent] = [new FakeCluster(4, { 'option:FormatVersion': version }), [] as string[]];
    const client = await fake.connect((token) => {
      const { call } = decodeJwt<{ call: { call: string } }>(token).call;
      sent.push(call);
      return fake.receipt(token, returned(call === 'GetSchema' ? JSON.stringify(schema) : 'null'));
    });
    const tender = client.grain('Tender', 'lot-7');
    await Promise.all([tender.call('Close'), tender.call('Offer', { parts: {} }), tender.call('Offer', { parts: {} })]);
    const [last] = await Promise.allSettled([tender.call('Offer', { price: 'secret' })]);
    return [last.status, ...sent.sort()];
  };

  assert.deepEqual(await send('3'), ['rejected', 'Close', 'GetSchema', 'GetSchema', 'Offer', 'Offer']);
  assert.deepEqual(await send('2'), ['fulfilled', 'Close', 'Offer', 'Offer', 'Offer']);
});

test('nothing but its name is sent for a grain type that the cluster lacks, because it may be private', async () => {
  const [fake, sent] = [new FakeCluster(4, { 'option:FormatVersion': '3' }), [] as unknown[]];
  const client = await fake.connect((token) => {
    sent.push(decodeJwt(token).call);
    return fake.receipt(token, '{"outcome":"failed","message":"There is no grain Tariff."}');
  });
  const tariff = client.grain('Tariff', 'secret');
  const upload = await FileUpload.createPublic({ grain: 'Tariff', key: 'secret' });
  const attempts = [
    () => tariff.call('Approve', { cents: 250 }),
    () => tariff.call('Close'),
    () => tariff.sign('Close'),
    () => tariff.read('Show'),
    () => tariff.state(),
    () => tariff.history(),
    () => upload.send(client, new Blob(['secret'])),
  ];

  for (const attempt of attempts)
    assert.equal((await failureOf(SealingError, attempt())).message, 'There is no grain Tariff. Nothing was sent.');

  assert.deepEqual(
    sent,
    attempts.map(() => ({ grain: '', key: '', call: 'GetSchema', args: ['Tariff', null] })),
  );
});
