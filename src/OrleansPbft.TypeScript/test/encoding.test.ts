import assert from 'node:assert/strict';
import { test } from 'node:test';
import { VerificationError } from 'orleanspbft';
import type * as bytesModule from '../src/bytes.js';
import type * as jsonModule from '../src/json.js';

// The package does not export these modules.
const { areEqual, fromBase64, toBase64 } = (await import(
  new URL('../../dist/bytes.js', import.meta.url).href
)) as typeof bytesModule;
const { parseJson } = (await import(new URL('../../dist/json.js', import.meta.url).href)) as typeof jsonModule;

test('only canonical base64 is read', () => {
  for (const length of [0, 1, 2, 3, 256]) {
    const bytes = Uint8Array.from({ length }, (_, i) => 255 - i);
    assert.equal(toBase64(bytes), Buffer.from(bytes).toString('base64'));
    assert.deepEqual(fromBase64(toBase64(bytes), 'It'), bytes);
  }

  for (const text of ['AA', 'AA=', 'AB==', 'AAB=', 'A===', 'AA==AA==', 'AA A', 'AAAA\n', '-_-_', 'AAA\u00e9', 1, null])
    assert.throws(() => fromBase64(text, 'It'), VerificationError, String(text));
});

test('bytes are equal only if their lengths are', () => {
  const [short, long] = [Uint8Array.of(1), Uint8Array.of(1, 0)];

  assert.deepEqual(
    [areEqual(short, long), areEqual(long, short), areEqual(long, Uint8Array.of(1, 1)), areEqual(long, long.slice())],
    [false, false, false, true],
  );
});

test('JSON keeps its digits and refuses a repeated member, with or without spaces', () => {
  for (const space of ['', ' ']) {
    const parse = (text: string) => parseJson(space + text, 'It');
    for (const digits of ['9007199254740992', '-9007199254740992', '1e+21', '1e400', '0.10000000000000000001'])
      assert.deepEqual(parse(`{"a":[${digits}]}`), { a: [digits] });
    assert.deepEqual(parse('[9007199254740991,0.1,null,"a"]  '), [9007199254740991, 0.1, null, 'a']);
    assert.deepEqual(Object.keys(parse('{"__proto__":{}}') as object), ['__proto__']);
    for (const text of ['{"a":1,"a":2}', '{"a":1,"\\u0061":2}', '1\u00a0', ''])
      assert.throws(() => parse(text), VerificationError, text);
  }
});

test('a long string is not parsed character by character', (context) => {
  const text = 'x'.repeat(1000);
  const reads = context.mock.method(String.prototype, 'charCodeAt');

  const value = parseJson(`{"text":"${text}"}`, 'It');
  reads.mock.restore();

  assert.deepEqual([value, reads.mock.callCount()], [{ text }, 0]);
});
