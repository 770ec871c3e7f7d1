import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { decodeJwt } from 'jose';
import { CallExpiredError, OutcomeUnknownError, RelayError } from 'orleanspbft';
import { FakeCluster, relayId, returned } from './fake-cluster.js';
import { failureOf } from './support.js';

const fake = new FakeCluster();
const expired = (token: string) => fake.receipt(token, '{"outcome":"expired"}');
const paid = (token: string) => fake.receipt(token, returned('900'));
const fails = (status?: number) => () => {
  throw new RelayError('No.', status === undefined ? {} : { status });
};

/** Connects to a relay that gives these answers in turn, and then repeats the last. Delays take no time. */
async function connect(context: TestContext, ...answers: ((token: string) => string)[]) {
  const [tokens, delays] = [[] as string[], [] as number[]];
  const client = await fake.connect((token) => (answers[tokens.push(token) - 1] ?? answers.at(-1) ?? paid)(token));
  context.mock.method(performance, 'now', () => delays.reduce((sum, delay) => sum + delay, 0));
  context.mock.method(globalThis, 'setTimeout', (end: () => void, delay: number) => {
    delays.push(delay);
    queueMicrotask(end);
  });
  return { account: client.grain('Account', 'ada'), tokens, delays };
}

test('a call is signed again with its id and its arguments, until it has an outcome', async (context) => {
  const { account, tokens, delays } = await connect(context, fails(), fails(503), expired, paid);
  const args = { cents: 2n ** 60n };
  const call = account.call('Withdraw', args);
  args.cents = 1n;
  assert.equal((await call).value, 900);
  assert.deepEqual(delays, [200, 1000, 5000]);
  const claims = tokens.map((token) => decodeJwt(token)).map(({ jti, call }) => JSON.stringify([jti, call]));
  assert.equal(new Set(claims).size, 1);
  assert.match(claims[0] ?? '', /"1152921504606846976"/);
});

test('an expired token leaves the outcome of its id unknown', async (context) => {
  const { account, tokens } = await connect(context, expired);
  const error = await failureOf(CallExpiredError, account.call('Close', {}, { id: 'invoice-17' }));
  assert.ok(error instanceof OutcomeUnknownError);
  assert.deepEqual([error.callId, error.token, tokens.length], ['invoice-17', tokens.at(-1), 4]);
  assert.match(error.message, /with the same id, invoice-17/);
});

test('a refusal and a lie are not repeated', async (context) => {
  const refused = (token: string) => fake.receipt(token, 'The key has no name.', { status: 2 });
  const { account, tokens } = await connect(context, fails(403), refused, () => 'no receipt', paid);
  for (let calls = 1; calls <= 3; calls++) {
    await assert.rejects(account.call('Close'), OutcomeUnknownError);
    assert.equal(tokens.length, calls);
  }
});

test('no attempt begins after a minute, or after the signal has aborted', async (context) => {
  const abort = new AbortController();
  const after = (event: () => void) => () => (event(), fails()());
  const { account, tokens, delays } = await connect(
    context,
    after(() => delays.push(60_000)),
    after(() => abort.abort()),
    paid,
  );
  await assert.rejects(account.call('Close'), OutcomeUnknownError);
  await assert.rejects(account.call('Close', {}, { signal: abort.signal }), OutcomeUnknownError);
  assert.equal(tokens.length, 2);
});

test('a relay that cannot be reached says nothing about earlier attempts with the id', async () => {
  const getId = () => Promise.reject(new RelayError('No.', { status: 404 }));
  const client = await fake.connect({ getId, send: () => Promise.resolve(relayId) });
  const error = await failureOf(OutcomeUnknownError, client.grain('Account', 'ada').call('Close', {}, { id: 'a' }));
  assert.deepEqual([error.callId, error.token], ['a', undefined]);
});
