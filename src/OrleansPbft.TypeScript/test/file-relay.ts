// The test of the package also compiles this file in a fresh project, and runs it in a browser.
import { Cluster, FileUpload, type Relay, Signer, SigningClient, downloadFile } from 'orleanspbft';

type Bytes = Uint8Array<ArrayBuffer>;

export const chunkBytes = 120 << 10;

const hash = async (...parts: Bytes[]) =>
  new Uint8Array(await crypto.subtle.digest('SHA-256', await new Blob(parts).arrayBuffer()));
const hex = (bytes: Bytes) => Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');

/** Stores one file as the replicas do. It shares no code with the package. */
export class FileRelay implements Relay {
  readonly chunks: Bytes[] = [];
  /** The bodies of the writes, without their digests. */
  readonly writes: Bytes[] = [];
  #digest = new Uint8Array(32);

  getId = () => Promise.resolve('0'.repeat(32));

  send = () => Promise.reject(new Error('This relay carries only files.'));

  async transfer(request: Bytes): Promise<Bytes> {
    const operation = request.subarray(request.indexOf(10) + 1);
    if (operation[1] === 'R'.charCodeAt(0)) return this.chunks[operation[34] ?? 0] ?? new Uint8Array();
    const body = operation.subarray(66);
    this.writes.push(body);
    const fits = hex(operation.subarray(34, 66)) === hex(this.#digest);
    for (let at = 0; fits && at < body.length; at += chunkBytes) {
      const chunk = body.slice(at, at + chunkBytes);
      this.chunks.push(chunk);
      this.#digest = await hash(this.#digest, await hash(chunk));
    }
    return new TextEncoder().encode(JSON.stringify({ chunks: this.chunks.length, digest: hex(this.#digest) }));
  }
}

export const connect = async (clusterFile: string, relay: Relay) =>
  new SigningClient({
    cluster: await Cluster.parse(clusterFile),
    signer: await Signer.fromKeyPair(await Signer.generateKeyPair()),
    relay,
  });

/** Returns true if a file comes back as it was uploaded. */
export async function copyFile(clusterFile: string): Promise<boolean> {
  const [client, text] = [await connect(clusterFile, new FileRelay()), 'A line of a contract.\n'.repeat(20_000)];
  const upload = await FileUpload.createPublic({ grain: 'Dispute', key: '17' });
  return (
    text ===
    (await new Response(downloadFile(client, await upload.send(client, new File([text], 'contract.txt')))).text())
  );
}
