// Does the work of the TypeScript column. Each line of input is a command: a name, a count, the callers, and an argument.
import { readFile } from 'node:fs/promises';
import { createInterface } from 'node:readline';
import { Cluster, HttpRelay, Signer, SigningClient, verifyReceipt } from '../../src/OrleansPbft.TypeScript/dist/index.js';

const cluster = await Cluster.parse(await readFile('cluster.json', 'utf8'));
const signer = await Signer.fromPem(await readFile('user.pem', 'utf8'));
const headers = { Authorization: `Bearer ${process.env.Pbft__Client__Token}` };
const client = new SigningClient({ cluster, signer, relay: new HttpRelay(`${process.argv[2]}/v1/relay`, { headers }) });

/** Each function prepares an argument, and returns the work for one number. */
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
};

for await (const line of createInterface({ input: process.stdin })) {
  const [name, count, callers, argument] = line.split(' ');
  if (name === 'print') {
    console.log(count);
    continue;
  }

  const work = await commands[name](argument);
  let next = 0;
  const call = async () => {
    while (next < Number(count)) await work(next++);
  };
  await Promise.all(Array.from({ length: Number(callers) }, call));
}
