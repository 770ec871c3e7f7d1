import assert from 'node:assert/strict';
import { KeyObject, sign } from 'node:crypto';
import { test } from 'node:test';
import { EmbeddedJWK, compactVerify, decodeJwt } from 'jose';
import {
  CallFailedError,
  CallIdConflictError,
  Cluster,
  Commitment,
  OutcomeUnknownError,
  RelayError,
  Signer,
} from 'orleanspbft';
import { FakeCluster, relayId, returned } from './fake-cluster.js';
import { failureOf } from './support.js';

const fake = new FakeCluster();
const accountWith = async (result: string, signer?: Signer) =>
  (await fake.connect((token) => fake.receipt(token, result), signer)).grain('Account', 'ada');
const account = await accountWith(returned('null'));
const argumentsOf = (token: string) => decodeJwt<{ call: { args: unknown } }>(token).call.args;

test('a token names the cluster, the relay, the call and an expiry', async (context) => {
  context.mock.method(Date, 'now', () => 1_000_000);
  assert.deepEqual(decodeJwt(await account.sign('Withdraw', { cents: 1 }, { id: 'invoice-17' })), {
    aud: fake.id,
    relay: relayId,
    jti: 'invoice-17',
    exp: 1060,
    read: false,
    call: { grain: 'Account', key: 'ada', call: 'Withdraw', args: { cents: 1 } },
  });
});

test('null never selects the default of an option', async () => {
  const client = await fake.connect((token) => fake.receipt(token, returned('null')));

  for (const name of ['after', 'number', 'parts'])
    await assert.rejects(account.history({ [name]: null }), { name: 'TypeError', message: /is null/ });
  for (const name of ['client', 'user'])
    await assert.rejects(client.outcome('deal-77', { [name]: null }), { name: 'TypeError', message: /is null/ });
});

test('a user learns her name and roles only from the receipt of her own read', async () => {
  const own = { id: '1', name: 'ada@bank', roles: ['teller'] };
  let receipt: ReturnType<typeof fake.receipt> | undefined;
  const client = await fake.connect((token) => (receipt ??= fake.receipt(token, returned(JSON.stringify(own)))));

  assert.deepEqual((await client.whoAmI()).value, { ...own, isMovedFromServer: false });
  await assert.rejects(client.whoAmI(), OutcomeUnknownError);
});

test('a user asks for the outcome of an id, and a conflict says how the first call has ended', async () => {
  const failed = { id: 'deal-77', status: 'Failed', retentionSeconds: 86_400, reason: 'No.', isAbridged: false };
  const asked: unknown[] = [];
  const client = await fake.connect((token) => {
    if (!decodeJwt<{ read: boolean }>(token).read) return fake.receipt(token, '{"outcome":"conflict"}');
    asked.push(argumentsOf(token));
    return fake.receipt(token, returned(JSON.stringify(failed)));
  });

  const { value } = await client.outcome('deal-77', { client: 'ada@bank' });
  const closing = client.grain('Account', 'ada').call('Close', {}, { id: 'deal-77' });
  const conflict = await failureOf(CallIdConflictError, closing);

  assert.deepEqual(value, { ...failed, result: null });
  assert.equal(conflict.firstStatus, 'Failed');
  assert.match(conflict.message, /That call has failed/);
  assert.deepEqual(asked, [
    ['deal-77', 'ada@bank', null],
    ['deal-77', null, null],
  ]);
});

test('a callback may sign in either encoding, but only with the right key', async () => {
  const { publicKey, privateKey } = await crypto.subtle.generateKey({ name: 'ECDSA', namedCurve: 'P-256' }, true, [
    'sign',
    'verify',
  ]);
  for (const dsaEncoding of ['der', 'ieee-p1363'] as const) {
    const signAs = async (claimed: CryptoKey) => {
      const signer = await Signer.fromCallback(claimed, (message) =>
        Promise.resolve(sign('sha256', message, { key: KeyObject.from(privateKey), dsaEncoding })),
      );
      return (await accountWith('', signer)).sign('Close');
    };
    await compactVerify(await signAs(publicKey), EmbeddedJWK);
    await assert.rejects(signAs((await Signer.generateKeyPair()).publicKey), /does not fit the public key/);
  }
});

test('a stored key signs, and is the same user each time', async () => {
  const pem = fake.members[0]?.key ?? '';
  const signer = await Signer.fromPem(pem);
  await compactVerify(await (await accountWith('', signer)).sign('Close'), EmbeddedJWK);
  assert.equal((await Signer.fromPem(pem)).id, signer.id);
  await assert.rejects(Signer.fromPem('nonsense'), /PKCS #8/);
  // @ts-expect-error: JavaScript can pass one key.
  await assert.rejects(Signer.fromKeyPair((await Signer.generateKeyPair()).privateKey), /use fromPem/);
});

test("calls beyond the relay's limit wait in the client, until their signal aborts", async () => {
  let sent = 0;
  const send = () => Promise.reject(new Error(`Call ${++sent} is refused.`));
  const client = await fake.connect({ getId: () => Promise.resolve(relayId), send });
  const token = await account.sign('Close');
  const abort = new AbortController();
  const calls = Array.from({ length: 50 }, (_, i) => client.send(token, i === 20 ? { signal: abort.signal } : {}));
  assert.equal(sent, 16);
  abort.abort();
  await Promise.all(calls.map((call) => assert.rejects(call, OutcomeUnknownError)));
  await assert.rejects(client.grain('Account', 'ada').read('Balance'), /A read changes nothing.* Call 50 is refused/);
});

test('arguments keep their digits and bytes', async () => {
  const token = await account.sign('Save', [2n ** 63n - 1n, 0.1, NaN, Buffer.of(1, 255), new Date(0)]);
  assert.deepEqual(argumentsOf(token), ['9223372036854775807', 0.1, 'NaN', 'Af8=', '1970-01-01T00:00:00.000Z']);
});

test('a value that JSON cannot carry is never signed', async () => {
  for (const due of [new Date('soon'), { toJSON: () => undefined }])
    await assert.rejects(account.sign('Plan', { due }), /'due' is an invalid date/);
  const collections = [new Set(), new Map(), new WeakMap(), new ArrayBuffer(1), Int32Array.of(1), [1].values()];
  for (const tag of [...collections, () => 1, Symbol('a'), /a/, new Error('a'), new Blob([]), Promise.resolve(1)])
    await assert.rejects(account.sign('Tag', { tag }), /'tag' is of the type .*, which JSON lacks/);
  await assert.rejects(account.sign('Tag', { tags: ['a', undefined] }), /'1' is of the type Undefined/);
});

test('an instance of a class is signed with its fields, and an undefined member is left out', async () => {
  const person = new (class {
    mail = null;
    phone = undefined;
  })();
  assert.deepEqual(argumentsOf(await account.sign('Save', { person })), { person: { mail: null } });
});

test('arguments are signed as they were at the call', async () => {
  const args = { cents: 1 };
  const token = (await accountWith('')).sign('Withdraw', args);
  args.cents = 2;
  assert.deepEqual(argumentsOf(await token), { cents: 1 });
});

test('results keep their digits, strings and keys', async () => {
  const exact = String.raw`[9007199254740991,-9007199254740992,0.6666666666666666666667,12.50,1E-05,"\"9007199254740993\\",{"__proto__":1}]`;
  const { value } = await (await accountWith(returned(exact))).read('Load');
  assert.deepEqual(value, [
    2 ** 53 - 1,
    '-9007199254740992',
    '0.6666666666666666666667',
    12.5,
    1e-5,
    '"9007199254740993\\',
    { ['__proto__']: 1 },
  ]);
});

test('a long call is recognized by its hash', async () => {
  const client = await fake.connect((token) => fake.receipt(token, returned('7'), { isAbridged: true }));
  assert.equal((await client.grain('Account', 'ada').read('Balance')).value, 7);
});

test('each final failure has its own error', async () => {
  const callWith = async (result: object) => (await accountWith(JSON.stringify(result))).call('Close');
  const conflict = await failureOf(CallIdConflictError, callWith({ outcome: 'conflict' }));
  assert.match(conflict.message, /^A call with the id .* exists/);
  await assert.rejects(callWith({ outcome: 'failed', message: 'No.' }), { message: 'No.', exception: undefined });
  const exception = { type: 'Bank.OverdraftException, Bank', fields: { cents: 5 } };
  const failure = await failureOf(CallFailedError, callWith({ outcome: 'failed', message: 'No.', exception }));
  assert.deepEqual(failure.exception, { ...exception, type: 'Bank.OverdraftException' });
});

test("the relay's id is checked, kept, and fetched again after an unknown outcome", async () => {
  const ids = ['nonsense', relayId, 'f'.repeat(32)];
  const client = await fake.connect({
    getId: () => Promise.resolve(ids.shift() ?? ''),
    send: () => Promise.resolve(''),
  });
  const grain = client.grain('Account', 'ada');
  await assert.rejects(grain.sign('Close'), RelayError);
  assert.equal(decodeJwt(await grain.sign('Close')).relay, relayId);
  assert.equal(decodeJwt((await failureOf(OutcomeUnknownError, grain.call('Close'))).token ?? '').relay, relayId);
  assert.equal(decodeJwt(await grain.sign('Close')).relay, 'f'.repeat(32));
});

test('wrong input gets an error that says what to do', async () => {
  await assert.rejects(account.call('Withdraw', { cents: 2 ** 53 }), /'cents' .* Pass a bigint/);
  await assert.rejects(account.call('Note', { text: '🎁'.slice(1) }), /'text' has a lone surrogate/);
  await assert.rejects(account.call('Note', { text: 'a'.repeat(100_000) }), /Send less/);
  await assert.rejects(account.call('Close', {}, { id: '' }), /1 to 200 characters/);
  await assert.rejects((await fake.connect(() => '')).send('nonsense'), /not the token/);
  await assert.rejects((await Signer.fromKeyPair(await Signer.generateKeyPair())).createConsent('bank'), RangeError);
  for (const args of [1, null]) await assert.rejects(account.call('Withdraw', args), /as an object/);
  // @ts-expect-error: JavaScript can pass the parsed file.
  await assert.rejects(Cluster.parse({}), /JSON.stringify/);
  const otherCurve = await crypto.subtle.generateKey({ name: 'ECDSA', namedCurve: 'P-384' }, false, ['sign']);
  await assert.rejects(Signer.fromKeyPair(otherCurve), /P-256/);
});

test('a commitment matches only its own opening', async () => {
  const opening = { salt: Commitment.newSalt(), grain: 'Auction/7', committer: 'ada', value: '100' };
  const commitment = await Commitment.create(opening);
  assert.ok(await Commitment.matches(commitment, opening));
  assert.ok(await Commitment.matches(commitment, JSON.parse(JSON.stringify(opening)) as typeof opening));
  await assert.rejects(Commitment.create({ ...opening, grain: 'ada@bank' }), /a slash/);
  for (const change of [{ salt: Commitment.newSalt() }, { grain: 'Auction/8' }, { committer: 'ada1', value: '00' }])
    assert.ok(!(await Commitment.matches(commitment, { ...opening, ...change })));
  await assert.rejects(Commitment.create({ ...opening, salt: new Uint8Array(16) }), /32 bytes/);
  await assert.rejects(Commitment.create({ ...opening, value: '\ud800' }), /lone surrogate/);
  // @ts-expect-error: JavaScript can pass a number.
  await assert.rejects(Commitment.create({ ...opening, value: 100 }), TypeError);
});
