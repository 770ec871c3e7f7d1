import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HttpRelay } from 'orleanspbft';

for (const [answering, cause] of [
  [0, 'a slow call'],
  [2, 'dead connections'],
] as const) {
  test(`an unanswered request is copied every 3 s, which outlasts ${cause}`, async (context) => {
    context.mock.timers.enable({ apis: ['setInterval'] });
    const sent: { request: RequestInit; answer: (response: Response) => void }[] = [];
    context.mock.method(
      globalThis,
      'fetch',
      (_: unknown, request: RequestInit) =>
        new Promise((answer, reject) => {
          sent.push({ request, answer });
          request.signal?.addEventListener('abort', reject);
        }),
    );
    const aborted = () => sent.map(({ request }) => request.signal?.aborted);

    const call = new HttpRelay('http://relay.invalid').send('token', 0, new AbortController().signal);
    context.mock.timers.tick(3000);
    context.mock.timers.tick(3000);
    assert.deepEqual(aborted(), [false, true, false]);
    sent[answering]?.answer(new Response('receipt'));

    assert.equal(await call, 'receipt');
    context.mock.timers.tick(3000);
    assert.deepEqual(aborted(), [true, true, true]);
    assert.ok(sent.every(({ request }) => request.body === 'token'));
  });
}

test('a large request is copied later, and outlasts a copy that fails', async (context) => {
  context.mock.timers.enable({ apis: ['setInterval'] });
  const answers: ((response: Response) => void)[] = [];
  context.mock.method(globalThis, 'fetch', () => new Promise((answer) => answers.push(answer)));

  const call = new HttpRelay('http://relay.invalid').send('t'.repeat(40_000), 0, new AbortController().signal);
  context.mock.timers.tick(13_000);
  assert.equal(answers.length, 2);
  answers[1]?.(new Response('', { status: 503 }));
  await new Promise(setImmediate);
  answers[0]?.(new Response('receipt'));

  assert.equal(await call, 'receipt');
});
