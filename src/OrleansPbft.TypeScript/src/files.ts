// The formats are in docs/reference/file-format.md.
import {
  type Bytes,
  check,
  concat,
  digestBytes,
  fromBase64,
  fromHex,
  fromUtf8,
  idBytes,
  littleEndian,
  toBase64,
  toHex,
  toUtf8,
} from './bytes.js';
import type { SendOptions, SigningClient } from './client.js';
import { computeId, sha256 } from './crypto.js';
import { VerificationError } from './errors.js';
import { Floe, overheadBytes, streamKeyBytes } from './floe.js';
import { parseObject } from './json.js';
import type { Grains } from './openapi.js';
import type { Sealer, SealingKey } from './sealing.js';

const chunkBytes = 120 << 10;
const plainBytes = chunkBytes - overheadBytes;
const chunksPerWrite = 2;
const readsInFlight = 4;
const maxLength = 256 << 20;

/** The only grain that can accept a file. */
export interface FileTarget {
  /** The name of its type, such as `Dispute`. */
  readonly grain: string;
  /** Its key as text. */
  readonly key: string;
}

/** The options of an upload or a download. */
export interface TransferOptions extends SendOptions {
  /** Receives the number of bytes that are done. */
  readonly onProgress?: (bytes: number) => void;
}

/** The options of a download. */
export interface DownloadOptions extends TransferOptions {
  /** The sealing key of one of the file's readers. A public file needs none. */
  readonly key?: SealingKey;
}

/** The upload of one file, for one grain and its readers. If it is interrupted, send the same file with it again. */
export class FileUpload {
  readonly #key: Bytes;
  readonly #header: Bytes;

  private constructor(key: Bytes, header: Bytes) {
    this.#key = key;
    this.#header = header;
  }

  /** Prepares the upload of a file that only some domains can read. It throws like `Sealer.seal`. */
  static async create(
    sealer: Pick<Sealer, 'seal'>,
    target: FileTarget & { readonly readers: readonly string[] },
  ): Promise<FileUpload> {
    const key = crypto.getRandomValues(new Uint8Array(streamKeyBytes));
    return FileUpload.#create(target, key, await sealer.seal(toBase64(key), target));
  }

  /** Prepares the upload of a file that every member can read, and every client that has its reference. */
  static createPublic(target: FileTarget): Promise<FileUpload> {
    return FileUpload.#create(target, new Uint8Array(streamKeyBytes), null);
  }

  /**
   * Reads what {@link export} has written.
   * @throws TypeError if the text is anything else.
   */
  static async import(text: string): Promise<FileUpload> {
    try {
      const bytes = fromBase64(text, 'The upload');
      const [key, header] = [bytes.subarray(0, streamKeyBytes), bytes.subarray(streamKeyBytes)];
      await openStream(key, header);
      return new FileUpload(key, header);
    } catch (cause) {
      throw new TypeError('This is not the text of an exported upload. Create a new upload.', { cause });
    }
  }

  static async #create({ grain, key }: FileTarget, secret: Bytes, sealed: unknown): Promise<FileUpload> {
    const stream = toBase64((await Floe.open(secret, undefined, chunkBytes)).header);
    return new FileUpload(secret, toUtf8(JSON.stringify({ grain: `${grain}/${key}`, stream, key: sealed })));
  }

  /** Saves the upload, so that it can continue after a reload. The text has the file's key, so keep it as secret as the file. */
  export(): string {
    return toBase64(concat(this.#key, this.#header));
  }

  /**
   * Encrypts a file, sends what the replicas lack of it, and returns its reference. Pass that to the grain within a
   * day: only the receipt of that call proves that the file is stored.
   * @param content The whole file, also when the upload continues. In Node.js, `openAsBlob` opens one.
   * @throws RangeError if the file has more than 256 MiB.
   * @throws VerificationError if the file differs from what this upload has sent before.
   * @throws RelayError if the relay or the replicas refuse the file, or cannot be reached.
   */
  async send<Api extends Grains>(
    client: SigningClient<Api>,
    content: Blob | ReadableStream<Uint8Array>,
    options: TransferOptions = {},
  ): Promise<string> {
    if (content instanceof Blob) requireFit(content.size);
    const stream = await openStream(this.#key, this.#header);
    const path = String(parseObject(fromUtf8(this.#header), 'The upload').grain);
    await client.requireGrain(path.slice(0, path.indexOf('/')), options);
    const id = await computeId(senderOf(client), this.#header);
    const write = async (previous: Bytes, chunks: Bytes[]) =>
      parseObject(
        fromUtf8(await client.transfer(concat('FW', senderOf(client), id, previous, ...chunks), options)),
        "The relay's answer",
      );
    let digest: Bytes = new Uint8Array(digestBytes);
    let stored = await write(digest, [this.#header]);
    let previous = (digest = await extend(digest, this.#header));
    let [count, length, unsent] = [1, 0, [] as Bytes[]];
    for await (const plain of split(content instanceof Blob ? content.stream() : content)) {
      options.signal?.throwIfAborted();
      requireFit((length += plain.length));
      const [chunk, isLast] = [await stream.encrypt(plain), plain.length < plainBytes];
      [count, digest] = [count + 1, await extend(digest, chunk)];
      if (unsent.push(chunk) < chunksPerWrite && !isLast) continue;
      if (Number(stored.chunks) < count) stored = await write(previous, unsent);
      check(
        (!isLast && Number(stored.chunks) > count) || stored.digest === toHex(digest),
        'The file differs from what this upload has sent before, so the upload cannot continue. Begin a new one.',
      );
      [previous, unsent] = [digest, []];
      options.onProgress?.(length);
    }
    return `${toHex(id)}-${length}-${toHex(digest)}`;
  }
}

/**
 * Downloads a file, and verifies it against its reference. If the stream fails, discard what it has delivered: with a
 * `VerificationError` the file was cut or changed, and with a `RelayError` it is missing or out of reach.
 * @param reference What the upload has returned, and a grain stores.
 * @throws TypeError if the text is no reference.
 */
export function downloadFile<Api extends Grains>(
  client: SigningClient<Api>,
  reference: string,
  options: DownloadOptions = {},
): ReadableStream<Uint8Array<ArrayBuffer>> {
  const [, id, digits, expected] = /^([0-9a-f]{32})-(0|[1-9]\d{0,8})-([0-9a-f]{64})$/.exec(reference) ?? [];
  const length = Number(digits);
  if (!(length <= maxLength))
    throw new TypeError('The reference of a file is the text that its upload has returned: ID-LENGTH-DIGEST.');
  const prefix = concat('FR', senderOf(client), fromHex(id, idBytes, "A file's id"));
  const reads: Promise<Bytes>[] = [];
  let [asked, done, digest] = [0, 0, new Uint8Array(digestBytes)];
  let stream: Floe;

  const read = async () => {
    while (asked < 2 + Math.floor(length / plainBytes) && reads.length < readsInFlight) {
      const reading = client.transfer(concat(prefix, littleEndian(asked++, 4)), options);
      reading.catch(() => {}); // it is awaited in its turn, unless the download has failed before
      reads.push(reading);
    }
    const chunk = (await reads.shift()) ?? new Uint8Array();
    digest = await extend(digest, chunk);
    return chunk;
  };
  const damaged = (cause?: unknown): never => {
    throw new VerificationError(
      `The file ${id} does not match its reference: it was cut or changed. Discard what was downloaded.`,
      { cause },
    );
  };

  return new ReadableStream({
    async start() {
      const header = await read();
      stream = await openStream(await findKey(header, options.key), header).catch(damaged);
    },
    async pull(controller) {
      const plain = await stream.decrypt(await read()).catch(damaged);
      if (plain.length !== Math.min(plainBytes, length - done) || (reads.length === 0 && toHex(digest) !== expected))
        damaged();
      controller.enqueue(plain);
      done += plain.length;
      options.onProgress?.(done);
      if (reads.length === 0) controller.close();
    },
  });
}

const senderOf = ({ id }: { id: string }) => fromHex(id, idBytes, "A signer's id");

const extend = async (previous: Bytes, chunk: Bytes) => sha256(previous, await sha256(chunk));

const parseHeader = (header: Bytes) => parseObject(fromUtf8(header), "The file's header");

const openStream = async (key: Bytes, header: Bytes) =>
  Floe.open(key, fromBase64(parseHeader(header).stream, "The file's header"), chunkBytes);

function requireFit(length: number): void {
  if (length > maxLength)
    throw new RangeError(
      `A file may have at most ${maxLength >> 20} MiB. Compress it, or split it into several files.`,
    );
}

async function findKey(header: Bytes, key: SealingKey | undefined): Promise<Bytes> {
  const sealed = parseHeader(header).key as Parameters<SealingKey['open']>[0] | null;
  if (!sealed) return new Uint8Array(streamKeyBytes);
  if (!key) throw new TypeError('The file is sealed. Pass the sealing key of one of its readers.');
  return fromBase64((await key.open(sealed)).value, "The file's key");
}

/** Yields the content of each full chunk, and then the rest, which may be empty. It reuses one buffer. */
async function* split(content: ReadableStream<Uint8Array>): AsyncGenerator<Bytes> {
  const [reader, buffer] = [content.getReader(), new Uint8Array(plainBytes)];
  let filled = 0;
  try {
    for (let next = await reader.read(); !next.done; next = await reader.read()) {
      for (let rest = next.value; rest.length > 0;) {
        const part = rest.subarray(0, plainBytes - filled);
        buffer.set(part, filled);
        [rest, filled] = [rest.subarray(part.length), (filled + part.length) % plainBytes];
        if (filled === 0) yield buffer;
      }
    }
    yield buffer.subarray(0, filled);
  } finally {
    await reader.cancel();
  }
}
