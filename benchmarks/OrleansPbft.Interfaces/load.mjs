// Does the work of the TypeScript column. Each line of input is a command: a name, a count, the callers, and arguments.
import { randomBytes } from 'node:crypto';
import { openAsBlob } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { createInterface } from 'node:readline';
import {
  Cluster,
  FileUpload,
  HttpRelay,
  Sealer,
  SealingKey,
  Signer,
  SigningClient,
  downloadFile,
  verifyReceipt,
} from '../../src/OrleansPbft.TypeScript/dist/index.js';

const cluster = await Cluster.parse(await readFile('cluster.json', 'utf8'));
const signer = await Signer.fromPem(await readFile('user.pem', 'utf8'));
const headers = { Authorization: `Bearer ${process.env.Pbft__Client__Token}` };
const client = new SigningClient({ cluster, signer, relay: new HttpRelay(`${process.argv[2]}/v1/relay`, { headers }) });

let sealer, sealingKey;
const getSealer = () => (sealer ??= new Sealer(client));
const getKey = () => (sealingKey ??= readFile('reader00.sealing', 'utf8').then((pem) => SealingKey.fromPem(pem)));
const targetFor = (readers) => ({ grain: 'Vault', key: '0', readers: readers.split(',') });
const newText = (length) => randomBytes(length / 2).toString('hex');
const seal = (length, readers) => getSealer().seal(newText(length), targetFor(readers));

/** Each function prepares its arguments, and returns the work for one number. */
const commands = {
  add: () => (number) => client.grain('Tally', `${number}`).call('Add', { units: 1 }),
  measure: (length) => {
    const numbers = Array.from({ length: Number(length) }, (_, number) => number);
    return () => client.grain('Tally', '0').call('Measure', { numbers });
  },
  count: (length) => () => client.grain('Tally', '0').read('Count', { length: Number(length) }),
  history: (limit) => () => client.grain('Permit', 'busy').history({ limit: Number(limit) }),
  verify: async (file) => {
    const text = await readFile(file, 'utf8');
    return () => verifyReceipt(text, cluster);
  },
  seal: (length, readers) => () => seal(length, readers),
  open: async (file) => {
    const [sealed, key] = [JSON.parse(await readFile(file, 'utf8')), await getKey()];
    return () => key.open(sealed);
  },
  store: (length) => () => client.grain('Vault', 'plain').call('Store', { text: newText(length) }),
  storeSealed: (length, readers) => async () =>
    client.grain('Vault', '0').call('StoreSealed', { text: await seal(length, readers) }),
  readSealed: (key) => async () => (await getKey()).open((await client.grain('Vault', key).read('GetSealed')).value),
  upload: (file, readers) => async () =>
    (await FileUpload.create(getSealer(), targetFor(readers))).send(client, await openAsBlob(file)),
  download: (reference) => async () =>
    downloadFile(client, reference, { key: await getKey() }).pipeTo(new WritableStream()),
};

for await (const line of createInterface({ input: process.stdin })) {
  const [name, count, callers, ...args] = line.split(' ');
  if (name === 'print') {
    console.log(count);
    continue;
  }

  const work = await commands[name](...args);
  let next = 0;
  const call = async () => {
    while (next < Number(count)) await work(next++);
  };
  await Promise.all(Array.from({ length: Number(callers) }, call));
}
