import assert from 'node:assert/strict';
import { text as readText } from 'node:stream/consumers';
import { test } from 'node:test';
import { Cluster, HttpRelay, OutcomeUnknownError, RelayError, VerificationError, verifyReceipt } from 'orleanspbft';
import { FakeCluster, editBody, relayId, returned } from './fake-cluster.js';
import { failureOf, serve } from './support.js';

const fake = new FakeCluster();
const paid = returned('900');
const expired = '{"outcome":"expired"}';

const withOtherAmount = (token: string) =>
  token.replace(/(?<=\.).*(?=\.)/, (payload) =>
    Buffer.from(Buffer.from(payload, 'base64url').toString().replace('"cents":100', '"cents":999')).toString(
      'base64url',
    ),
  );

const lies: Record<string, [(token: string) => string, RegExp]> = {
  'changes the arguments': [(token) => fake.receipt(withOtherAmount(token), paid), /not signed by the key/],
  'shows an abridged receipt of another call': [
    (token) => fake.receipt(withOtherAmount(token), expired, { isAbridged: true }),
    /another call/,
  ],
  'changes the result': [(token) => editBody(fake.receipt(token, paid), paid, expired), /was changed/],
  'withholds the receipt': [() => paid, /no receipt/],
  "withholds the receipt's call": [(token) => fake.receipt(token, paid, { isWithheld: true }), /no call/],
  'sends the token to another service': [(token) => fake.receipt(token, expired, { service: 'Echo' }), /no call/],
  'sends the token to another cluster': [(token) => new FakeCluster().receipt(token, expired), /not of the cluster/],
  'has the keys of two members': [
    (token) => fake.receipt(token, expired, { signers: fake.members.slice(2) }),
    /Only 2/,
  ],
};

/** Calls through a relay that lies once. The outcome must be unknown, until the same token gets its true receipt. */
async function callDespite(lie: (token: string) => string, cluster = fake): Promise<OutcomeUnknownError> {
  const tokens: string[] = [];
  const client = await cluster.connect((token) =>
    tokens.push(token) === 1 ? lie(token) : cluster.receipt(token, paid),
  );
  const unknown = await failureOf(OutcomeUnknownError, client.grain('Account', 'ada').call('Withdraw', { cents: 100 }));
  assert.equal((await client.send(unknown.token ?? '')).value, 900);
  assert.deepEqual(tokens, [unknown.token, unknown.token]);
  return unknown;
}

for (const [name, [lie, problem]] of Object.entries(lies)) {
  test(`a relay that ${name} is caught`, async () => {
    const { cause, message } = await callDespite(lie);
    assert.ok(cause instanceof VerificationError);
    assert.match(message, problem);
  });
}

test('the true receipt of a refusal is not final, because the relay can submit the call later', async () => {
  for (let status = 1; status <= 7; status++) await callDespite((token) => fake.receipt(token, expired, { status }));
  const revoked = await callDespite((token) => fake.receipt(token, 'The key has no name.\0{}', { status: 2 }));
  assert.match(revoked.message, /Repeat it with the same id.*'rejected'. The key has no name.$/);
});

test('an outcome of a later release is unknown', async () => {
  await callDespite((token) => fake.receipt(token, '{"outcome":"postponed"}'));
});

test('all keys of an epoch that has ended cannot forge an outcome', async () => {
  const changed = new FakeCluster();
  const signers = changed.members;
  changed.replaceKeys();
  await callDespite((token) => changed.receipt(token, expired, { signers }), changed);
  await callDespite((token) => changed.receipt(token, expired, { signers, certificates: [] }), changed);
});

test('a relay cannot spoil the receipt that the user keeps', async () => {
  const changed = new FakeCluster();
  const founding = changed.file;
  let certificates: unknown[] = [];
  const client = await changed.connect((token) => `${changed.receipt(token, paid, { certificates })}— stranger AA==\n`);
  const { changes, state } = changed.replaceKeys();
  const padded = { changes: { ...changes, epoch: 'padding', padding: null }, state, padding: 1 };
  for (certificates of [[padded], [{ state: { sequence: 1 } }], []]) {
    const { text } = (await client.grain('Account', 'ada').call('Close')).receipt;
    assert.doesNotMatch(text + atob(text.split(/\s/)[2] ?? ''), /padding|stranger/);
    assert.equal((await verifyReceipt(text, await Cluster.parse(founding))).epoch, 1);
  }
});

test('a client names the epoch that it knows, and completes the answer for others', async (context) => {
  const changed = new FakeCluster();
  const founding = changed.file;
  const asked: string[] = [];
  const address = await serve(context, async (request, response) => {
    if (request.method === 'GET') return response.end(JSON.stringify({ relay: relayId }));
    const url = new URL(request.url ?? '', 'http://relay');
    asked.push(url.search);
    const certificates = changed.certificates.slice(Number(url.searchParams.get('epoch')));
    return response.end(changed.receipt(await readText(request), paid, { certificates }));
  });
  const client = await changed.connect(new HttpRelay(address));
  for (const epoch of [1, 2, 3]) {
    changed.replaceKeys();
    const { text } = (await client.grain('Account', 'ada').call('Close')).receipt;
    assert.equal((await verifyReceipt(text, await Cluster.parse(founding))).epoch, epoch);
  }
  assert.deepEqual([...new Set(asked)], ['', '?epoch=1', '?epoch=2']);
});

test('a call from before a recovery stays unknown', async () => {
  const token = await (await fake.connect(() => '')).grain('Account', 'ada').sign('Close');
  const recovered = new FakeCluster();
  const client = await recovered.connect(() => recovered.receipt(token, expired));
  await assert.rejects(client.send(token), { name: 'OutcomeUnknownError', message: /Look at the grain's history/ });
});

test('a relay cannot omit entries of a history, by cutting a page or by showing an older one', async () => {
  const page = returned('{"entries":[{"number":2},{"number":1}]}');
  const cutting = await fake.connect((token) => editBody(fake.receipt(token, page), '{"number":2},', ''));
  await assert.rejects(cutting.grain('Account', 'ada').history(), /was changed/);

  let first: string | undefined;
  const account = (await fake.connect((token) => (first ??= fake.receipt(token, page)))).grain('Account', 'ada');
  assert.equal((await account.history()).value.entries.length, 2);
  await assert.rejects(account.history(), /another call/);
});

test('no failure of HTTP is an outcome', async (context) => {
  const abort = new AbortController();
  const address = await serve(context, (request, response) => {
    if (request.method === 'GET') response.end(JSON.stringify({ relay: relayId }));
    else if (request.url === '/refuses') response.writeHead(400).end('{"detail":"Insufficient funds."}');
    else if (request.url === '/disconnects') response.destroy();
    else if (request.url === '/floods') response.end(Buffer.alloc(65 << 20, 'a'));
    else abort.abort();
  });
  for (const [path, status] of Object.entries({
    refuses: 400,
    disconnects: undefined,
    floods: 200,
    hangs: undefined,
  })) {
    const client = await fake.connect(new HttpRelay(`${address}/${path}`));
    const token = await client.grain('Account', 'ada').sign('Close');
    const { cause } = await failureOf(OutcomeUnknownError, client.send(token, { signal: abort.signal }));
    assert.ok(cause instanceof RelayError, path);
    assert.equal(cause.status, status);
    if (status === 400) assert.match(cause.message, /400: Insufficient funds\.$/);
  }
});
