// GeneratedClientTests exchanges sealed files with .NET, through a silo.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { test } from 'node:test';
import { FileUpload, RelayError, downloadFile } from 'orleanspbft';
import { FakeCluster } from './fake-cluster.js';
import { FileRelay, chunkBytes, connect } from './file-relay.js';

const plainBytes = chunkBytes - 32;
const { file: clusterFile } = new FakeCluster();

async function prepare(length: number) {
  const relay = new FileRelay();
  const upload = await FileUpload.createPublic({ grain: 'Dispute', key: '17' });
  return { relay, upload, client: await connect(clusterFile, relay), content: randomBytes(length) };
}

for (const length of [0, plainBytes - 1, plainBytes, 2 * plainBytes, 5 * plainBytes + 1])
  test(`a file of ${length} bytes comes back, with progress`, async () => {
    const { upload, client, content } = await prepare(length);
    const done: number[] = [];
    const onProgress = (bytes: number) => done.push(bytes);

    const reference = await upload.send(client, new Blob([content]).stream(), { onProgress });

    assert.equal(done.pop(), length);
    assert.deepEqual(await buffer(downloadFile(client, reference, { onProgress })), content);
    assert.equal(done.pop(), length);
  });

test('an interrupted upload sends only the rest, and refuses a changed file', async () => {
  const { relay, upload, client, content } = await prepare(5 * plainBytes);
  const stop = new AbortController();
  const options = { signal: stop.signal, onProgress: stop.abort.bind(stop, undefined) };
  await assert.rejects(upload.send(client, new Blob([content]), options), { name: 'AbortError' });
  const resumed = await FileUpload.import(upload.export());

  for (const changed of [new Blob(['x', content]), new Blob([content.subarray(0, 100)])])
    await assert.rejects(resumed.send(client, changed), { name: 'VerificationError', message: /differs/ });
  relay.writes.length = 0;
  const reference = await resumed.send(client, new Blob([content]));

  assert.equal(relay.writes.length, 3); // the header, and two of the three writes
  assert.deepEqual(await buffer(downloadFile(client, reference)), content);
  await assert.rejects(FileUpload.import(upload.export().slice(4)), TypeError);
});

test('changed bytes get another nonce, and cannot pass for the file', async () => {
  const { relay, upload, client, content } = await prepare(100);
  const reference = await upload.send(client, new Blob([content]));
  const forger = new FileRelay();
  await upload.send(await connect(clusterFile, forger), new Blob([randomBytes(100)]));
  const [own, forged] = [relay.chunks[1], forger.chunks[1]];
  assert.ok(own && forged);
  assert.notDeepEqual(own.subarray(4, 16), forged.subarray(4, 16));

  for (const lie of [forged, own.slice(0, -1), own.map((byte, i) => (i === 50 ? ~byte : byte)), new Uint8Array()]) {
    relay.chunks[1] = lie;
    await assert.rejects(buffer(downloadFile(client, reference)), {
      name: 'VerificationError',
      message: /cut or changed/,
    });
  }
});

test('a passing failure is repeated, and wrong input is refused before anything is sent', async (context) => {
  const { relay, upload, client } = await prepare(0);
  const large = Object.defineProperty(new Blob([]), 'size', { value: (256 << 20) + 1 });
  await assert.rejects(upload.send(client, large), /256 MiB/);
  assert.throws(() => downloadFile(client, 'contract.pdf'), TypeError);
  assert.equal(relay.writes.length, 0);

  context.mock.method(relay, 'transfer', () => Promise.reject(new RelayError('Busy.', { status: 503 })), { times: 1 });
  assert.match(await upload.send(client, new Blob(['text'])), /-4-/);
});
