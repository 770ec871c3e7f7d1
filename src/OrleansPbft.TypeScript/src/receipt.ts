// The format is in docs/reference/ledger-format.md.
import {
  type Bytes,
  Reader,
  areEqual,
  check,
  concat,
  digestBytes,
  fromBase64,
  fromUtf8,
  idBytes,
  littleEndian,
  toBase64,
  toHex,
  toUtf8,
} from './bytes.js';
import type { Cluster } from './cluster.js';
import { fromDer, isSignedBy, sha256 } from './crypto.js';
import { type Epoch, keyIdBytes } from './epoch.js';
import { RetiredKeysError } from './errors.js';
import { asArray, asCounter, asObject, parseJson } from './json.js';
import { type SignedCall, grainService, isToken, readSignedCall } from './signed-call.js';

const format = 'c2sp.org/tlog-proof@v1';
const maxSignatures = 100;
const leafVersion = 1;
const leafBytes = 1 + 8 + 8 + idBytes + digestBytes;
const saltBytes = 16;
const abridgedFlag = 0x80;
const statuses = ['done', 'failed', 'rejected', 'resultTooLarge', 'notAgreed', 'notExecuted', 'notFinished'] as const;

/** An operation and its result, as the ledger has them. */
export interface LedgerCall {
  /** The called service, such as `Grains`. */
  readonly service: string;
  /**
   * Unless it is `done`, nothing changed. A signed call that has failed, expired or met a conflict is `rejected`, unless
   * it {@link isAbridged}.
   */
  readonly status: (typeof statuses)[number];
  /** If true, nothing changed, whatever the status. {@link operation} is only a SHA-256, and a reason may be cut. */
  readonly isAbridged: boolean;
  /** For grains, JSON or a token in UTF-8. */
  readonly operation: Bytes;
  readonly result: Bytes;
}

/** The facts that a receipt proves. */
export interface VerifiedReceipt {
  /** The receipt with only verified certificates and signatures, so that others can verify it from the founding on. */
  readonly text: string;
  /** The id of the cluster. */
  readonly cluster: string;
  /** The epoch whose members have signed. The call may be older. */
  readonly epoch: number;
  /** The names of those members, a quorum or more. */
  readonly signers: readonly string[];
  /** The entry's index in the ledger, from 0. */
  readonly index: bigint;
  /** The sequence number of the operation's batch. */
  readonly sequence: bigint;
  /** The time that the replicas agreed on, rounded down to milliseconds. */
  readonly time: Date;
  /** The id of the client that sent the operation. For a signed call, that is the relay. */
  readonly client: string;
  /** Undefined if the call was erased or withheld. */
  readonly call: LedgerCall | undefined;
  /** What a user has signed. Undefined for other calls, for abridged ones, and for an attempt without an outcome. */
  readonly signedCall: SignedCall | undefined;
}

/** Which keys a verification trusts. */
export interface VerifyOptions {
  /**
   * Accepts a receipt that rests on retired keys. That assumes that at most f keys of the receipt's epoch were stolen
   * before you got the receipt, so use it for your own archive.
   */
  readonly trustRetiredKeys?: boolean;
}

/**
 * Verifies a receipt, without using the network. A valid receipt can also prove that a call has failed.
 * @param text A C2SP `tlog-proof`.
 * @param cluster The signers must include f + 1 voting keys of its newest epoch, unless they are of a later one.
 * @param options Whether to trust retired keys.
 * @throws VerificationError if the receipt is malformed, was changed, is of another cluster, or lacks a quorum.
 * @throws RetiredKeysError if it is intact, but too few of its signers' keys are still in use.
 */
export async function verifyReceipt(
  text: string,
  cluster: Cluster,
  options: VerifyOptions = {},
): Promise<VerifiedReceipt> {
  const receipt = parseReceipt(text);
  receipt.certificates.forEach(checkShape);
  return verify(receipt, cluster, options);
}

/**
 * Verifies a relay's answer, which lacks the certificates of the epochs before `knownEpoch`.
 * @internal
 */
export async function verifyAnswer(text: string, cluster: Cluster, knownEpoch: number): Promise<VerifiedReceipt> {
  const answer = parseReceipt(text);
  const certificates = cluster.complete(knownEpoch, answer.certificates);
  // The signers are of the epoch that was the newest when the call was sent, or of a later one.
  return verify({ ...answer, certificates }, cluster, { trustRetiredKeys: true });
}

async function verify(
  receipt: ReturnType<typeof parseReceipt>,
  cluster: Cluster,
  { trustRetiredKeys }: VerifyOptions,
): Promise<VerifiedReceipt> {
  const { leaf, body, index, path, checkpoint } = receipt;
  const { epoch: trustedEpoch, newest: trusted } = cluster;
  check(
    checkpoint.origin === `orleanspbft/${cluster.id}`,
    `The receipt is not of the cluster ${cluster.id}. If that was recovered or founded again, get the new cluster file from its members.`,
  );

  const { bodyDigest, microseconds, ...entry } = readLeaf(leaf);
  // An epoch that had ended before the entry cannot vouch for it.
  const certificates = cluster.extendTo({ sequence: entry.sequence, microseconds }, receipt.certificates);
  const epoch = await cluster.follow(certificates);
  const signatures = await findSignatures(checkpoint, epoch);
  const signers = epoch.members.map(({ name }) => name).filter((name) => signatures.has(name));
  check(
    signers.length >= epoch.quorum,
    `Only ${signers.length} members of epoch ${certificates.length} have signed the receipt, and ${epoch.quorum} must.`,
  );
  check(await isIncluded(leaf, index, path, checkpoint), "The receipt's entry is not in the ledger that was signed.");

  check(body.length === 0 || areEqual(await sha256(body), bodyDigest), "The receipt's call or result was changed.");
  const epochs = certificates.length === 0 ? '' : JSON.stringify(cluster.certificatesUpTo(certificates.length));
  const lines = [
    format,
    `extra ${toBase64(concat(leaf, littleEndian(body.length, 4), body, epochs))}`,
    `index ${index}`,
    ...path.map(toBase64),
    '',
    fromUtf8(checkpoint.message),
    ...new Set(signatures.values()),
    '',
  ];
  const time = new Date(Number(microseconds / 1000n));
  const called = await readCall(body, time);
  if (certificates.length < trustedEpoch && trustRetiredKeys !== true) {
    const current = epoch.members.filter(
      ({ name, coordinates }) =>
        signatures.has(name) && trusted.members.some((member) => areEqual(member.coordinates, coordinates)),
    ).length;
    if (current < trusted.weakQuorum)
      throw new RetiredKeysError(
        `The receipt was signed in epoch ${certificates.length}. Only ${current} of its signers' keys still vote in epoch ${trustedEpoch}, and ${trusted.weakQuorum} must. Ask for a new proof, or pass trustRetiredKeys if the receipt is from your own archive.`,
      );
  }
  return {
    text: lines.join('\n'),
    cluster: cluster.id,
    epoch: certificates.length,
    signers,
    index,
    ...entry,
    time,
    ...called,
  };
}

/** The ledger has each outcome of a signed call as `done`, which would let a failure pass for a success. */
async function readCall(body: Bytes, time: Date): Promise<Pick<VerifiedReceipt, 'call' | 'signedCall'>> {
  const call = body.length === 0 ? undefined : readBody(body);
  if (call?.service !== grainService || call.status !== 'done' || call.isAbridged || !isToken(call.operation))
    return { call, signedCall: undefined };
  const signedCall = await readSignedCall(call.operation, call.result, time);
  return { call: { ...call, status: signedCall.outcome === 'returned' ? 'done' : 'rejected' }, signedCall };
}

function parseReceipt(text: string) {
  const lines = text.split(/\r?\n/); // shells, mail and Git may have changed the line endings
  while (lines.at(-1) === '') lines.pop();
  const [first, extra = '', index = ''] = lines;
  const end = lines.indexOf('');
  check(first === format, `The text is no receipt: it does not begin with ${format}.`);
  check(extra.startsWith('extra ') && index.startsWith('index ') && end >= 0, 'The receipt lacks some of its lines.');

  const reader = new Reader(fromBase64(extra.slice('extra '.length), "The receipt's entry"), "The receipt's entry");
  const leaf = reader.bytes(leafBytes);
  const body = reader.prefixed(4);
  return {
    leaf,
    body,
    certificates: reader.rest.length === 0 ? [] : parseCertificates(fromUtf8(reader.rest)),
    index: asCounter(index.slice('index '.length), "The receipt's index"),
    path: lines.slice(3, end).map(parseHash),
    checkpoint: parseCheckpoint(lines.slice(end + 1)),
  };
}

function parseCertificates(text: string): unknown[] {
  const subject = "The receipt's list of epochs";
  const certificates = asArray(parseJson(text, subject), subject);
  check(certificates.length > 0, `${subject} must be left out if it is empty.`);
  return certificates;
}

/** The certificate of a known epoch is not verified again, but a receipt must be well formed for every verifier. */
function checkShape(certificate: unknown): void {
  const { changes, state } = asObject(certificate, "An epoch's certificate");
  asObject(changes, 'The settings');
  asObject(asObject(state, "An epoch's last state").signatures, "A state's signatures");
}

/** The ledger's size and Merkle root, as a C2SP signed note. */
type Checkpoint = ReturnType<typeof parseCheckpoint>;

function parseCheckpoint([origin = '', size = '', root = '', separator = '', ...signatures]: string[]) {
  check(separator === '' && signatures.length <= maxSignatures, "The receipt's checkpoint has too many lines.");
  return {
    origin,
    size: asCounter(size, "The ledger's size"),
    root: parseHash(root),
    message: toUtf8(`${origin}\n${size}\n${root}\n`),
    signatures: signatures.map((line) => {
      const [, name, signature] = /^— ([^ ]+) ([^ ]+)$/.exec(line) ?? [];
      return { line, name, bytes: fromBase64(signature, 'A signature of the receipt') };
    }),
  };
}

function parseHash(line: string): Bytes {
  const hash = fromBase64(line, 'A hash of the receipt');
  check(hash.length === digestBytes, 'A hash of the receipt is no SHA-256.');
  return hash;
}

/** Maps members to their lines. Ignores the signatures of unknown keys, and refuses a wrong signature of a known key. */
async function findSignatures({ origin, message, signatures }: Checkpoint, epoch: Epoch): Promise<Map<string, string>> {
  const lines = new Map<string, string>();
  for (const { line, bytes } of signatures.filter(({ name }) => name === origin)) {
    const signature = fromDer(bytes.subarray(keyIdBytes));
    // A key id is so short that a faulty member can make a key with another member's id. So all matches are tried.
    const named = epoch.members.filter(({ keyId }) => areEqual(keyId, bytes.subarray(0, keyIdBytes)));
    const valid = [];
    for (const { name, votingKey } of named) {
      if (signature && (await isSignedBy(votingKey, signature, message))) valid.push(name);
    }
    check(named.length === 0 || valid.length > 0, "A member's signature is not valid for the receipt's checkpoint.");
    for (const name of valid) lines.set(name, line);
  }
  return lines;
}

/** Verifies an inclusion proof (RFC 9162, section 2.1.3.2). */
async function isIncluded(leaf: Bytes, index: bigint, path: Bytes[], { size, root }: Checkpoint): Promise<boolean> {
  let node = await sha256([0], leaf);
  let used = 0;
  for (let position = index, last = size - 1n; last > 0n; position /= 2n, last /= 2n) {
    if ((position ^ 1n) > last) continue; // a node without a sibling moves up unchanged
    const sibling = path[used++];
    if (!sibling) return false;
    node = await (position % 2n === 0n ? sha256([1], node, sibling) : sha256([1], sibling, node));
  }
  return index < size && used === path.length && areEqual(node, root);
}

function readLeaf(leaf: Bytes) {
  const reader = new Reader(leaf, "The receipt's leaf");
  check(reader.number(1) === leafVersion, "The receipt's leaf has an unknown version. Use a newer release.");
  return {
    sequence: reader.uint64(),
    microseconds: reader.uint64(),
    client: toHex(reader.bytes(idBytes)),
    bodyDigest: reader.bytes(digestBytes),
  };
}

function readBody(body: Bytes): LedgerCall {
  const reader = new Reader(body, "The receipt's call");
  reader.bytes(saltBytes);
  const flags = reader.number(1);
  const status = statuses[flags & ~abridgedFlag];
  check(status !== undefined, "The receipt's call has an unknown status. Use a newer release.");
  return {
    status,
    isAbridged: (flags & abridgedFlag) !== 0,
    service: fromUtf8(reader.prefixed(2)),
    operation: reader.prefixed(4),
    result: reader.rest,
  };
}
