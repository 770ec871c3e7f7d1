// What an application's page does. The test of the package also compiles this file in a fresh project.
import { Cluster, HttpRelay, Signer, SigningClient } from 'orleanspbft';

export async function withdraw(clusterFile: string) {
  const keys = await loadOrCreateKeys();
  const signer = await Signer.fromKeyPair(keys);
  const client = new SigningClient({
    cluster: await Cluster.parse(clusterFile),
    signer,
    relay: new HttpRelay('/relay'),
  });
  const { value } = await client.grain('Account', 'ada').call('Withdraw', { cents: 100n });
  return { signer: signer.id, isExtractable: keys.privateKey.extractable, value };
}

async function loadOrCreateKeys(): Promise<CryptoKeyPair> {
  const opening = indexedDB.open('user');
  opening.onupgradeneeded = () => opening.result.createObjectStore('keys');
  const database = await resultOf(opening);
  const store = () => database.transaction('keys', 'readwrite').objectStore('keys');
  if ((await resultOf(store().count())) === 0) {
    const keys = await Signer.generateKeyPair();
    await resultOf(store().add(keys, 'ada'));
  }
  return resultOf(store().get('ada') as IDBRequest<CryptoKeyPair>);
}

const resultOf = <Result>(request: IDBRequest<Result>) =>
  new Promise<Result>((resolve, reject) => {
    request.onsuccess = () => {
      resolve(request.result);
    };
    request.onerror = reject;
  });
