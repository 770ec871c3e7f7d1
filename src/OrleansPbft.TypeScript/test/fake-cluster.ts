import { createHash, generateKeyPairSync, sign } from 'node:crypto';
import { Cluster, type Relay, Signer, SigningClient } from 'orleanspbft';

type Part = string | Uint8Array | number[];
type Member = ReturnType<typeof createMember>;

const join = (...parts: Part[]) => Buffer.concat(parts.map((part) => Buffer.from(part)));
const hash = (...parts: Part[]) =>
  createHash('sha256')
    .update(join(...parts))
    .digest();
const integer = (value: number, length: number) =>
  Buffer.from(value.toString(16).padStart(2 * length, '0'), 'hex').reverse();
const prefixed = (part: Part, length: number) => join(integer(join(part).length, length), part);

/** The time of all entries and epochs, in microseconds. */
const now = Date.UTC(2030, 0) * 1000;

export const relayId = '0123456789abcdef'.repeat(2);

/** The result of a signed call whose method has returned this JSON. */
export const returned = (json: string) => `{"outcome":"returned","value":${json}}`;

export interface ReceiptOptions {
  service?: string;
  status?: number;
  isAbridged?: boolean;
  isWithheld?: boolean;
  index?: number;
  size?: number;
  signers?: Member[];
  certificates?: unknown[];
}

/** Has all members' keys, and signs whatever a test wants. It shares no code with the package. */
export class FakeCluster {
  readonly id: string;
  readonly certificates: { changes: Record<string, string | null>; state: unknown }[] = [];
  members: Member[];
  readonly #founding: Record<string, string>;
  #settings: Record<string, string>;

  constructor(size = 4, settings: Record<string, string> = {}) {
    this.members = createMembers(size);
    this.#founding = this.#settings = { epoch: '0', ...settingsOf(this.members), ...settings };
    this.id = this.#epochId.toString('hex');
  }

  get file(): string {
    return JSON.stringify({ version: 4, id: this.id, founding: this.#founding, epochs: this.certificates });
  }

  get #epochId() {
    const keys = this.members.map(({ coordinates }) => coordinates);
    return hash('OrleansPbft/1 membership\0', integer(keys.length, 4), ...keys, digestOf(this.#settings)).subarray(
      0,
      16,
    );
  }

  /** Begins an epoch in which every member has a new key. */
  replaceKeys({ signers = this.members, table = 'Configuration/1' } = {}) {
    const members = createMembers(this.members.length);
    const changes = settingsOf(members);
    const links = {
      epoch: `${this.certificates.length + 1}`,
      previous: digestOf(this.#settings).toString('hex'),
      cluster: this.id,
    };
    const settings = { ...this.#settings, ...changes, ...links };
    const sequence = 128 * (this.certificates.length + 1);
    const header = join(
      integer(now, 8),
      Buffer.alloc(112),
      [1],
      prefixed(table, 1),
      Buffer.alloc(16),
      prefixed(digestOf(settings), 2),
    );
    const body = join(
      integer(sequence, 8),
      hash('OrleansPbft/3 state\0', Buffer.alloc(32), integer(sequence, 8), header),
    );
    const signatures = signers.map(({ name, replica, key }) => {
      const message = join('OrleansPbft/1 signature\0', [1, 5], this.#epochId, [0, replica], prefixed(body, 4));
      return [name, sign('sha256', message, { key, dsaEncoding: 'ieee-p1363' }).toString('base64')] as const;
    });
    const certificate = {
      changes,
      state: { sequence, header: header.toString('base64'), signatures: Object.fromEntries(signatures) },
    };
    this.certificates.push(certificate);
    this.members = members;
    this.#settings = settings;
    return certificate;
  }

  receipt(operation: string, result: string, options: ReceiptOptions = {}): string {
    const { service = 'Grains', status = 0, isAbridged, isWithheld, index = 2, size = 5 } = options;
    const { signers = this.members, certificates = this.certificates } = options;
    const body = join(
      Buffer.alloc(16),
      [status + (isAbridged ? 128 : 0)],
      prefixed(service, 2),
      prefixed(isAbridged ? hash(operation) : operation, 4),
      result,
    );
    const leaf = join([1], integer(7, 8), integer(now, 8), Buffer.from(relayId, 'hex'), hash(body));
    const { root, path } = buildTree(
      Array.from({ length: size }, (_, i) => hash([0], i === index ? leaf : [i])),
      index,
    );
    const extra = join(
      leaf,
      prefixed(isWithheld ? '' : body, 4),
      certificates.length > 0 ? JSON.stringify(certificates) : '',
    );
    const origin = `orleanspbft/${this.id}`;
    const note = `${origin}\n${size}\n${root.toString('base64')}\n`;
    return [
      'c2sp.org/tlog-proof@v1',
      `extra ${extra.toString('base64')}`,
      `index ${index}`,
      ...path.map((sibling) => sibling.toString('base64')),
      '',
      note,
      ...signers.map(
        ({ key, keyId }) => `— ${origin} ${join(keyId, sign('sha256', join(note), key)).toString('base64')}`,
      ),
      '',
    ].join('\n');
  }

  /** Makes a client that trusts the current epoch. A function is a relay's answer to each token. */
  async connect(answer: Relay | ((token: string) => string), signer?: Signer): Promise<SigningClient> {
    return new SigningClient({
      cluster: await Cluster.parse(this.file),
      signer: signer ?? (await Signer.fromKeyPair(await Signer.generateKeyPair())),
      relay:
        typeof answer === 'function'
          ? { getId: () => Promise.resolve(relayId), send: (token) => Promise.resolve(token).then(answer) }
          : answer,
    });
  }
}

/** Replaces text in a receipt's call or result with text of the same length. */
export const editBody = (receipt: string, from: string, to: string) =>
  receipt.replace(/(?<=^extra ).*/m, (extra) => btoa(atob(extra).replace(from, to.padEnd(from.length))));

export const createMembers = (length: number) => Array.from({ length }, (_, replica) => createMember(replica));

function createMember(replica: number) {
  const { publicKey, privateKey } = generateKeyPairSync('ec', {
    namedCurve: 'P-256',
    publicKeyEncoding: { type: 'spki', format: 'der' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  });
  return {
    replica,
    name: `member-${replica}`,
    key: privateKey,
    coordinates: publicKey.subarray(-64),
    keyId: hash(publicKey).subarray(0, 4),
  };
}

const settingsOf = (members: Member[]): Record<string, string> => ({
  members: members.map(({ name }) => name).join(),
  ...Object.fromEntries(
    members.map(({ name, coordinates }) => [`member:${name}:votingKey`, coordinates.toString('hex')]),
  ),
});

const digestOf = (settings: Record<string, string>) =>
  hash(
    'OrleansPbft/1 settings\0',
    ...Object.entries(settings)
      .sort(([left], [right]) => (left < right ? -1 : 1))
      .map((setting) => `${setting.join('\0')}\n`),
  );

/** The recursive definitions of RFC 6962, section 2.1. */
function buildTree(leaves: Buffer[], index: number): { root: Buffer; path: Buffer[] } {
  if (leaves.length === 1) return { root: join(...leaves), path: [] };
  const split = 2 ** Math.floor(Math.log2(leaves.length - 1));
  const left = buildTree(leaves.slice(0, split), index);
  const right = buildTree(leaves.slice(split), index - split);
  return {
    root: hash([1], left.root, right.root),
    path: index < split ? [...left.path, right.root] : [...right.path, left.root],
  };
}
