import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Cluster, Signer, VerificationError, verifyHistoryProof, verifyReceipt } from 'orleanspbft';
import { FakeCluster, createMembers, returned } from './fake-cluster.js';
import { readShared } from './support.js';

const fake = new FakeCluster();
const cluster = await Cluster.parse(fake.file);

/** Parses the certificates, because .NET formats JSON differently. */
function partsOf(receipt: string): unknown[] {
  const [format, , extra = '', ...rest] = receipt.split(/\s/);
  const [entry, certificates = ''] = atob(extra).split(/(?=\[\s*\{\s*"changes")/);
  return [format, entry, JSON.parse(certificates), rest];
}

for (const release of ['1.0.0-rc.3', '1.0.0-rc.4', '2.0.0']) {
  test(`the receipts of ${release} verify with its first and its last cluster file`, async () => {
    const last = readShared(`frozen/${release}/cluster.json`);
    for (const file of [last, JSON.stringify({ ...(JSON.parse(last) as object), epochs: [] })]) {
      const frozen = await Cluster.parse(file);
      const second = await verifyReceipt(readShared(`frozen/${release}/second.tlog-proof`), frozen);
      const first = await verifyReceipt(readShared(`frozen/${release}/first.tlog-proof`), frozen, {
        trustRetiredKeys: true,
      });
      // The last file has other signatures for the same epochs, which replace those of the receipt.
      const expected = partsOf(readShared(`frozen/${release}/second.tlog-proof`));
      if (file === last) expected[2] = (JSON.parse(last) as { epochs: unknown[] }).epochs.slice(0, second.epoch);
      assert.deepEqual(partsOf(second.text), expected);
      assert.deepEqual([first.epoch, second.epoch], [1, 2]);
      assert.match(new TextDecoder().decode(second.call?.operation), /"grain":"Archive"/);
    }
  });
}

test('a receipt says when, what and by whom, also with the line endings of Windows', async () => {
  const text = fake.receipt('call', 'no', { status: 2, signers: fake.members.slice(1) }).replaceAll('\n', '\r\n');
  const { time, sequence, signers, call } = await verifyReceipt(text, cluster);
  assert.deepEqual([time, sequence, call?.status], [new Date('2030-01-01Z'), 7n, 'rejected']);
  assert.deepEqual(signers, ['member-1', 'member-2', 'member-3']);
});

test('a receipt shows who signed what, and neither a failure nor a repetition passes for a payment', async () => {
  const signer = await Signer.fromKeyPair(await Signer.generateKeyPair());
  const token = await (
    await fake.connect(() => '', signer)
  )
    .grain('Account', 'ada')
    .sign('Pay', { cents: 5 }, { id: 'a' });
  const verify = (result: string, status = 0) => verifyReceipt(fake.receipt(token, result, { status }), cluster);
  const paid = await verify(returned('7'));
  assert.equal(paid.call?.status, 'done');
  assert.deepEqual(paid.signedCall, {
    signer: signer.id,
    id: 'a',
    isRead: false,
    grain: 'Account',
    key: 'ada',
    method: 'Pay',
    args: { cents: 5 },
    outcome: 'returned',
    value: 7,
    time: paid.time,
    isRepetition: false,
  });

  const repeated = await verify('{"outcome":"returned","value":7,"ranAt":5999}');
  assert.deepEqual(repeated.signedCall, { ...paid.signedCall, time: new Date(5), isRepetition: true });
  for (const outcome of ['failed', 'expired', 'conflict']) {
    const { call, signedCall } = await verify(JSON.stringify({ outcome }));
    assert.deepEqual([call?.status, signedCall?.outcome], ['rejected', outcome]);
  }
  assert.equal((await verify(returned('7'), 2)).signedCall, undefined);
});

test('a signed call with a repeated member verifies unless it has returned', async () => {
  const keys = await Signer.generateKeyPair();
  const { x, y } = await crypto.subtle.exportKey('jwk', keys.publicKey);
  const input = [JSON.stringify({ jwk: { x, y } }), '{"call":{"args":{"cents":5,"cents":500}}}']
    .map((part) => Buffer.from(part).toString('base64url'))
    .join('.');
  const signature = await crypto.subtle.sign({ name: 'ECDSA', hash: 'SHA-256' }, keys.privateKey, Buffer.from(input));
  const token = `${input}.${Buffer.from(signature).toString('base64url')}`;

  const { signedCall } = await verifyReceipt(fake.receipt(token, '{"outcome":"failed"}'), cluster);
  assert.equal(signedCall?.outcome, 'failed');
  await assert.rejects(verifyReceipt(fake.receipt(token, returned('7')), cluster), /has a member twice/);
});

test('malformed certificates are refused, also for a known epoch', async () => {
  const rotated = new FakeCluster();
  rotated.replaceKeys();
  const known = await Cluster.parse(rotated.file);
  const bare = rotated.receipt('call', 'result', { certificates: [] });
  for (const list of ['[]', '[0]', '[null]', '[[]]', '[{}]', '[{"changes":{},"state":{}}]']) {
    const text = bare.replace(/(?<=^extra ).*/m, (extra) => btoa(atob(extra) + list));
    await assert.rejects(verifyReceipt(text, known), /must be/, list);
  }
});

test('a key can consent to the name that a server has used', async () => {
  const signer = await Signer.fromKeyPair(await Signer.generateKeyPair());
  for (const name of ['x%40mail.com@bank', 'auth0|123@bank', 'Zoë@bank'])
    assert.ok((await signer.createConsent(name)).startsWith(`${name}:`));
  for (const name of ['a\n@bank', 'a@b@bank', 'a|b@@bank'])
    await assert.rejects(signer.createConsent(name), RangeError);
});

test('each entry of a small ledger verifies, and only at its index', async () => {
  for (let size = 1; size <= 8; size++) {
    for (let index = 0; index < size; index++) {
      const text = fake.receipt('call', 'result', { index, size });
      assert.equal((await verifyReceipt(text, cluster)).index, BigInt(index));
      await assert.rejects(verifyReceipt(text.replace(/index \d/, `index ${index + 1}`), cluster), /not in the ledger/);
    }
  }
});

test('a receipt is refused if any character is changed, or if it is cut anywhere', async () => {
  const text = fake.receipt('call', 'result', { signers: fake.members.slice(1) }).trimEnd();
  for (let i = 0; i < text.length; i++) {
    const changed = text.slice(0, i) + (text[i] === '1' ? '2' : '1') + text.slice(i + 1);
    await assert.rejects(verifyReceipt(changed, cluster), VerificationError, changed);
    await assert.rejects(verifyReceipt(text.slice(0, i), cluster), VerificationError);
  }
});

for (const [size, quorum] of [
  [1, 1],
  [4, 3],
  [5, 4],
  [6, 4],
  [7, 5],
] as const) {
  test(`${quorum} of ${size} members must sign, and neither repeats nor strangers count`, async () => {
    const sized = new FakeCluster(size);
    const trusted = await Cluster.parse(sized.file);
    const signedBy = (count: number) => {
      const members = sized.members.slice(0, count);
      return verifyReceipt(sized.receipt('', '', { signers: [...members, ...members, ...fake.members] }), trusted);
    };
    assert.equal((await signedBy(quorum)).signers.length, quorum);
    await assert.rejects(signedBy(quorum - 1), /Only \d members/);
  });
}

test('receipts that are verified at once lead through several epochs', async () => {
  const changing = new FakeCluster();
  const trusted = await Cluster.parse(changing.file);
  const receipts = [1, 2, 3].map(() => {
    changing.replaceKeys({ signers: changing.members.slice(1) });
    return changing.receipt('call', 'result');
  });
  const epochs = await Promise.all(receipts.map(async (text) => (await verifyReceipt(text, trusted)).epoch));
  assert.deepEqual([epochs, trusted.epoch], [[1, 2, 3], 3]);
});

const forgeries: Record<string, [(forged: FakeCluster) => unknown, RegExp]> = {
  'too few signatures': [(forged) => forged.replaceKeys({ signers: forged.members.slice(2) }), /Only 2 members/],
  "strangers' signatures": [(forged) => forged.replaceKeys({ signers: createMembers(4) }), /not that of a member/],
  'other changes': [(forged) => (forged.replaceKeys().changes.members = 'member-0'), /not signed these changes/],
  'separators in a setting': [(forged) => (forged.replaceKeys().changes.a = 'b\nc\0d'), /printable ASCII/],
  "an application's table": [(forged) => forged.replaceKeys({ table: 'KeyValueStore/1' }), /no next configuration/],
};

for (const [name, [forge, problem]] of Object.entries(forgeries)) {
  test(`a certificate with ${name} begins no epoch`, async () => {
    const forged = new FakeCluster();
    const trusted = await Cluster.parse(forged.file);
    forge(forged);
    await assert.rejects(verifyReceipt(forged.receipt('call', 'result'), trusted), problem);
    await assert.rejects(Cluster.parse(forged.file), problem);
    assert.equal(trusted.epoch, 0);
  });
}

test('a cluster file that is malformed, newer, or has the id of other keys is refused', async () => {
  const other = new FakeCluster();
  const newer = fake.file.replace('"version":4', '"version":6');
  for (const file of ['', 'null', '{}', '{"clusterId":1}', newer, other.file.replace(other.id, fake.id)])
    await assert.rejects(Cluster.parse(file), VerificationError, file);
});

const page = JSON.stringify({ grain: 'Account', key: 'ada', entries: [{ cluster: 'earlier' }, { cluster: fake.id }] });
const read = '{"grain":"","key":"","call":"ReadHistory","args":["Account","ada",{}]}';

test('the proof of a history says for which entries only the founders vouch', async () => {
  const client = await fake.connect((token) => fake.receipt(token, returned(page)));
  const signed = await client.grain('Account', 'ada').history();
  assert.deepEqual(
    signed.value.entries.map(({ vouchedBy }) => vouchedBy),
    ['founders', 'replicas'],
  );
  for (const text of [signed.receipt.text, fake.receipt(read, page)])
    assert.deepEqual((await verifyHistoryProof(text, cluster)).value, signed.value);
});

test('a page may have unknown fields, and withCallIds does not reach the replicas', async () => {
  const later = JSON.stringify({ later: 1, entries: [{ callId: 'paid', later: 1 }] });
  const client = await fake.connect((token) => {
    const [, payload = ''] = token.split('.');
    assert.ok(Buffer.from(payload, 'base64url').includes('["Account","ada",{"limit":1},true,true]'));
    return fake.receipt(token, returned(later));
  });
  const { value, receipt } = await client.grain('Account', 'ada').history({ limit: 1, withCallIds: false });
  assert.equal(value.entries[0]?.callId, 'paid');
  assert.deepEqual((await verifyHistoryProof(receipt.text, cluster)).value, value);
});

test('a page is complete only if it says so many entries exist, and has no gap', async () => {
  const entries = [{ number: 1, notes: 'None' }];
  const isComplete = async (members: object) =>
    (await verifyHistoryProof(fake.receipt(read, JSON.stringify({ entries, ...members })), cluster)).value.isComplete;

  assert.equal(await isComplete({ last: 1 }), true);
  assert.equal(await isComplete({ last: 2 }), false);
  assert.equal(await isComplete({}), false); // from 1.0.0-rc.3
  assert.equal(await isComplete({ last: 1, endsWithGap: true }), false);
  assert.equal(await isComplete({ last: 1, entries: [{ number: 1, notes: 'Deleted, FollowsGap' }] }), false);
});

test('only a successful read of a history proves one', async () => {
  const client = await fake.connect(() => '');
  for (const text of [
    fake.receipt(read.replace('""', '"Forger"'), page),
    fake.receipt(read.replace('ReadHistory', 'GetState'), page),
    fake.receipt(await client.grain('Forger', '').sign('ReadHistory'), returned(page)),
    fake.receipt(await client.grain('', '').sign('ReadHistory'), '{"outcome":"expired"}'),
    fake.receipt(await client.grain('', '').sign('ReadHistory'), returned(page)),
    ...[{ status: 2 }, { service: 'Echo' }, { isAbridged: true }, { isWithheld: true }].map((options) =>
      fake.receipt(read, page, options),
    ),
  ])
    await assert.rejects(verifyHistoryProof(text, cluster), VerificationError);
});
