// The formats are in docs/reference/cluster-file.md and docs/reference/wire-format.md.
import {
  type Bytes,
  Reader,
  areEqual,
  check,
  concat,
  digestBytes,
  fromBase64,
  fromHex,
  fromUtf8,
  littleEndian,
  toHex,
} from './bytes.js';
import { computeId, importKey, isSignedBy, keyBytes, sha256, subtle } from './crypto.js';
import { asArray, asCounter, asObject } from './json.js';

type Settings = ReadonlyMap<string, string>;

export interface Member {
  readonly name: string;
  readonly votingKey: CryptoKey;
  /** The voting key's x ‖ y. */
  readonly coordinates: Bytes;
  /** Names the key in a signed note. */
  readonly keyId: Bytes;
}

/** A period with fixed members and keys. */
export interface Epoch {
  readonly id: Bytes;
  readonly members: readonly Member[];
  readonly quorum: number;
  /** f + 1 members include a correct one. */
  readonly weakQuorum: number;
  /** Empty in a local cluster. */
  readonly settings: Settings;
  readonly settingsDigest: Bytes;
  /** Proves this epoch from the previous one. Epoch 0 has none. */
  readonly certificate?: object;
  /** Where the previous epoch ended. Epoch 0 has none. */
  readonly start?: Position;
}

/** A place in the agreed order. */
export interface Position {
  readonly sequence: bigint;
  /** Since 1970. */
  readonly microseconds: bigint;
}

export const keyIdBytes = 4;

const envelopeVersion = 1;
const checkpointKind = 5;
const replicaRole = 0;

/** A state's header begins with the time, the previous checkpoint, the change set and the index. */
const bytesBeforeTables = 8 + (8 + digestBytes) + 2 * (4 + digestBytes);

export async function readFoundingEpoch(founding: unknown): Promise<Epoch> {
  const settings = applyChanges(new Map(), founding);
  check(settings.get('epoch') === '0', 'The founding document must have the epoch 0.');
  return fromSettings(settings, await digestOf(settings));
}

export const hasSettings = async (epoch: Epoch, settings: unknown): Promise<boolean> =>
  areEqual(await digestOf(applyChanges(new Map(), settings)), epoch.settingsDigest);

/** Reads the only epoch of a local cluster from the answer to `GET /v1/cluster`. */
export function readLocalEpoch({ replicas, parameters }: Record<string, unknown>): Promise<Epoch> {
  const members = asArray(replicas, "The cluster's replicas").map((replica, i) => ({
    name: `replica ${i}`,
    key: asObject(replica, 'A replica').publicKey,
  }));
  return createEpoch(members, new Map(), fromHex(parameters, digestBytes, "The cluster's parameters"));
}

/** Verifies the untrusted certificate that ends an epoch, and returns the next epoch. */
export async function followEpoch(current: Epoch, certificate: unknown): Promise<Epoch> {
  const number = current.settings.get('epoch');
  check(number !== undefined, 'The receipt names epochs, and a local cluster has none.');
  const { changes, state } = asObject(certificate, "An epoch's certificate");
  const last = asObject(state, "An epoch's last state");
  const header = await verifyState(current, last);

  const settings = applyChanges(current.settings, changes)
    .set('epoch', String(Number(number) + 1))
    .set('previous', toHex(current.settingsDigest))
    .set('cluster', current.settings.get('cluster') ?? toHex(current.id));
  const digest = await digestOf(settings);
  check(areEqual(digest, readNextDigest(header)), `The members of epoch ${number} have not signed these changes.`);
  // No signature covers other members, or changes without an effect, and stricter verifiers refuse both.
  const effective = Object.entries(asObject(changes, 'The settings')).filter(
    ([name]) => !['epoch', 'previous', 'cluster'].includes(name) && settings.get(name) !== current.settings.get(name),
  );
  const verified = {
    changes: Object.fromEntries(effective),
    state: { sequence: Number(last.sequence), header: last.header, signatures: last.signatures },
  };
  const start = {
    sequence: BigInt(verified.state.sequence),
    microseconds: new Reader(header, "A state's header").uint64(),
  };
  // A quorum includes a correct replica, so the new settings have passed the cluster's own rules.
  return { ...(await fromSettings(settings, digest)), certificate: verified, start };
}

/** Checks that a quorum has signed CHECKPOINT messages for a state, and returns the state's header. */
async function verifyState(epoch: Epoch, state: Record<string, unknown>): Promise<Bytes> {
  const sequence = littleEndian(asCounter(state.sequence, "A state's sequence number"), 8);
  const header = fromBase64(state.header, "A state's header");
  const body = concat(sequence, await sha256('OrleansPbft/3 state\0', new Uint8Array(digestBytes), sequence, header));

  const signatures = Object.entries(asObject(state.signatures, "A state's signatures"));
  check(
    signatures.length >= epoch.quorum,
    `Only ${signatures.length} members have signed the end of an epoch, and ${epoch.quorum} must.`,
  );
  for (const [name, signature] of signatures) {
    const replica = epoch.members.findIndex((member) => member.name === name);
    const key = epoch.members[replica]?.votingKey;
    const message = concat(
      'OrleansPbft/1 signature\0',
      [envelopeVersion, checkpointKind],
      epoch.id,
      [replicaRole, replica],
      littleEndian(body.length, 4),
      body,
    );
    check(
      key !== undefined && (await isSignedBy(key, fromBase64(signature, 'A signature'), message)),
      "A signature in an epoch's certificate is not that of a member.",
    );
  }
  return header;
}

/** The last table of an epoch's last state has the digest of the next settings as its header. */
function readNextDigest(header: Bytes): Bytes {
  const reader = new Reader(header, "A state's header");
  reader.bytes(bytesBeforeTables);
  const last = Array.from({ length: reader.number(1) }, () => ({
    name: fromUtf8(reader.prefixed(1)),
    entries: reader.uint64(),
    size: reader.uint64(),
    header: reader.prefixed(2),
  })).at(-1);
  check(last?.name === 'Configuration/1', "An epoch's last state names no next configuration.");
  return last.header;
}

function applyChanges(settings: Settings, changes: unknown): Map<string, string> {
  const changed = new Map(settings);
  for (const [name, value] of Object.entries(asObject(changes, 'The settings'))) {
    // With the separators of digestOf in a value, other settings could have the signed digest.
    check(
      (value === null || typeof value === 'string') && /^[ -~]*$/.test(name + (value ?? '')),
      'Settings may have only printable ASCII characters.',
    );
    if (value === null) changed.delete(name);
    else changed.set(name, value);
  }
  return changed;
}

const digestOf = (settings: Settings) =>
  sha256(
    'OrleansPbft/1 settings\0',
    Array.from(settings, ([name, value]) => `${name}\0${value}\n`)
      .sort()
      .join(''),
  );

function fromSettings(settings: Settings, digest: Bytes): Promise<Epoch> {
  const names = settings.get('members')?.split(',') ?? [];
  const members = names.map((name) => ({ name, key: settings.get(`member:${name}:votingKey`) }));
  return createEpoch(members, settings, digest);
}

async function createEpoch(
  listed: { name: string; key: unknown }[],
  settings: Settings,
  settingsDigest: Bytes,
): Promise<Epoch> {
  const n = listed.length;
  const f = Math.floor((n - 1) / 3);
  check(n > 0 && new Set(listed.map(({ key }) => key)).size === n, 'A cluster needs members with different keys.');

  const members: Member[] = [];
  for (const { name, key } of listed) {
    const coordinates = fromHex(key, keyBytes, `The voting key of ${name}`);
    const votingKey = await importKey(coordinates);
    const keyInfo = new Uint8Array(await subtle().exportKey('spki', votingKey));
    members.push({ name, votingKey, coordinates, keyId: (await sha256(keyInfo)).subarray(0, keyIdBytes) });
  }
  const keys = members.map(({ coordinates }) => coordinates);
  const id = await computeId('OrleansPbft/1 membership\0', littleEndian(n, 4), ...keys, settingsDigest);
  return { id, members, quorum: Math.ceil((n + f + 1) / 2), weakQuorum: f + 1, settings, settingsDigest };
}
