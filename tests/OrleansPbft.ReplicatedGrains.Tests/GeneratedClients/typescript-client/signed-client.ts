// Signs calls of the grain OrderDesk with the TypeScript package, and sends them through the silo's relay.
// The test is the role authority: it answers each line that this program prints.
import {
  Cluster,
  FileUpload,
  type GrainsOf,
  HttpRelay,
  Sealer,
  SealingKey,
  Signer,
  SigningClient,
  downloadFile,
  verifyHistoryProof,
} from '../../../../src/OrleansPbft.TypeScript/dist/index.js';
import type { paths } from './api.js';

declare const process: { argv: string[]; stdin: AsyncIterable<unknown>; getBuiltinModule(name: string): any };
const { deepEqual, rejects } = process.getBuiltinModule('node:assert/strict');
const answers = process.stdin[Symbol.asyncIterator]();
const address = process.argv[2];

const cluster = await Cluster.parse(await (await fetch(`${address}/v1/cluster`)).text());
const signer = await Signer.fromKeyPair(await Signer.generateKeyPair());
const silo = new HttpRelay(`${address}/v1/relay`);
const noTimeout = new AbortController().signal;
const submit = (token: string) => silo.send(token, 0, noTimeout);
const connect = (send: typeof submit) =>
  new SigningClient<GrainsOf<paths>>({
    cluster,
    signer,
    relay: { getId: () => silo.getId(noTimeout), send },
    lifetimeSeconds: 280,
  });
const client = connect(submit);
const desk = client.grain('OrderDesk', 'signed');
const unknown = { name: 'OutcomeUnknownError' };

await rejects(desk.read('Load'), unknown);
await ask(`enroll ${await signer.createConsent('ada@bank')}`);
const { value: own } = await client.whoAmI();
deepEqual(own, { id: signer.id, name: 'ada@bank', roles: [], isMovedFromServer: false });

// Values keep their types and digits.
const order = (await client.grain('OrderDesk', 'original').read('Load')).value!;
await client
  .grain('OrderDesk', 'signed copy')
  .call('Save', { order: { ...order, memo: 'edited', seal: Uint8Array.of(1, 2, 255) } });
await desk.call('Save', { order: { ...order, id: 2n ** 60n } });
const first = await desk.call('Renumber', { by: 2 }, { id: 'once' });
deepEqual(BigInt(first.value), 2n ** 60n + 2n);
deepEqual(((await desk.state()).value as any).$fields.order.id, first.value);

// Each outcome has its error.
const again = await desk.call('Renumber', { by: 2 }, { id: 'once' });
deepEqual(again.value, first.value);
deepEqual(again.receipt.signedCall, { ...first.receipt.signedCall, signer: signer.id, isRepetition: true });
await rejects(desk.call('Renumber', { by: 3 }, { id: 'once' }), { name: 'CallIdConflictError' });
await rejects(desk.call('Renumber', { by: -1n }), {
  message: 'An id cannot shrink.',
  exception: {
    type: 'OrleansPbft.ReplicatedGrains.Tests.GeneratedClients.RenumberingException',
    fields: { id: first.value },
  },
});
const { now } = Date;
Date.now = () => now() - 3_600_000;
const late = await desk.sign('Renumber', { by: 2 });
Date.now = now;
await rejects(client.send(late), { name: 'CallExpiredError' });

// The compiler refuses what the replicas refuse.
const failed = { name: 'CallFailedError' };
// @ts-expect-error: a Boolean is no number.
await rejects(desk.call('Renumber', { by: true }), failed);
// @ts-expect-error: the order is missing.
await rejects(desk.call('Save'), failed);
// @ts-expect-error: the method writes.
await rejects(desk.read('Renumber'), failed);
// @ts-expect-error: there is no such method.
await rejects(desk.call('Shred'), failed);
// @ts-expect-error: there is no such grain.
await rejects(client.grain('Shredder', '').call('Load'), failed);

// Whatever a relay does with a token, the client accepts no false outcome, and the call runs once.
const token = await desk.sign('Renumber', { by: 1 });
const [header, otherPayload] = (await desk.sign('Renumber', { by: 100 })).split('.');
for (const lie of [
  () => submit(`${header}.${otherPayload}.${token.split('.')[2]}`),
  () => submit(late),
  async () => first.receipt.text,
  () => submit(token).then(() => Promise.reject(new Error('Insufficient funds.'))),
  () => submit(token).then(() => ''),
])
  await rejects(connect(lie).send(token), unknown);
deepEqual((await client.send(token)).value, `${2n ** 60n + 3n}`);

const history = (await desk.history({ oldestFirst: true })).value;
deepEqual(
  history.entries.map(({ method, caller, vouchedBy }) => [method, caller?.client, caller?.clientName, vouchedBy]),
  ['Save', 'Renumber', 'Renumber'].map((method) => [method, signer.id, 'ada@bank', 'replicas']),
);
const proof = (await desk.history({ number: 1, parts: 'Events' })).receipt.text;
const [entry] = (await verifyHistoryProof(proof, cluster)).value.entries;
deepEqual([entry.number, entry.events?.length, entry.changes], [1, 1, undefined]);

// A secret goes from .NET to here, and back.
const sealing = connect(submit);
const sealer = new Sealer(sealing);
const vault = sealing.grain('OrderDesk', 'vault');
// @ts-expect-error a plaintext
await rejects(vault.call('Confide', { note: { text: 'secret' } }), { name: 'SealingError' });
const note = await sealer.seal({ text: 'from TypeScript' }, { grain: 'OrderDesk', key: 'vault', readers: ['bank'] });
const key = await SealingKey.fromPem(process.getBuiltinModule('node:fs').readFileSync(process.argv[3], 'utf8'));
deepEqual((await key.open((await vault.call('Confide', { note })).value!)).value, { text: 'from .NET' });

// So does a file, whose download becomes an upload.
const direct = new SigningClient({ cluster, signer, relay: silo, lifetimeSeconds: 280 });
const upload = await FileUpload.create(sealer, { grain: 'OrderDesk', key: 'vault', readers: ['bank'] });
console.log(`file ${await upload.send(direct, downloadFile(direct, process.argv[4], { key }))}`);

const withheld = await desk.sign('Renumber', { by: 2 });
await ask('revoke');
await rejects(client.send(withheld));
await answers.return!();

function ask(request: string) {
  console.log(request);
  return answers.next();
}
