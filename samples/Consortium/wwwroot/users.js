// Each person has a key in this browser, and a client that signs with it.
import { Cluster, HttpRelay, Signer, SigningClient } from 'orleanspbft';
import { fetchText } from './dom.js';

// All verification rests on this file. A real application ships it, and does not ask the relay for it.
export const cluster = await Cluster.parse(await fetchText('/cluster.json'));
export const people = JSON.parse(await fetchText('/people'));

const users = new Map();

/** Returns the person with a `signer` and a `client`. The first time, the person's organisation enrolls the key. */
export async function signIn(name) {
  if (!users.has(name)) users.set(name, await enroll(people.find((person) => person.name === name)));
  return users.get(name);
}

async function enroll(person) {
  const { name, domain } = person;
  const signer = await Signer.fromKeyPair(await loadOrCreateKeys(`${cluster.id}/${name}`));
  await fetchText(`/${domain}/enrollments`, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify({ name, consent: await signer.createConsent(name) }),
  });
  const relay = new HttpRelay(`/${domain}/relay`);
  return { ...person, signer, client: new SigningClient({ cluster, signer, relay, lifetimeSeconds: 240 }) };
}

/** IndexedDB can keep a private key that no script can export. */
async function loadOrCreateKeys(id) {
  const opening = indexedDB.open('consortium');
  opening.onupgradeneeded = () => opening.result.createObjectStore('keys');
  const database = await completion(opening);
  const fresh = await Signer.generateKeyPair();
  const store = database.transaction('keys', 'readwrite').objectStore('keys'); // one transaction, so that tabs agree
  const stored = await completion(store.get(id));
  if (!stored) await completion(store.add(fresh, id));
  return stored ?? fresh;
}

function completion(request) {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}
