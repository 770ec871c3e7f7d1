import { type Bytes, fromUtf8 } from './bytes.js';
import { RelayError } from './errors.js';
import { parseObject } from './json.js';

/** Keeps a hostile relay from filling the memory. */
const maxResponseBytes = 64 << 20;
const maxQuotedCharacters = 500;
const hedgeAfterMilliseconds = 3000;
/** A copy must not take the link from a request that is still being sent. */
const slowLinkBytesPerSecond = 4000;

/** A server that passes signed calls to the cluster. Nothing that it answers is trusted. */
export interface Relay {
  /** Returns the id of the relay's own key, in 32 hexadecimal digits. Rejects when the signal aborts. */
  getId(signal: AbortSignal): Promise<string>;
  /**
   * Submits a signed call, and returns the text of a receipt. Rejects when the signal aborts.
   * @param token The call, as a compact JWS.
   * @param knownEpoch The answer leaves out the certificates that lead to this epoch. With 0 it is a complete receipt.
   * @param signal Ends the wait, but not the call.
   */
  send(token: string, knownEpoch: number, signal: AbortSignal): Promise<string>;
  /** Reads or writes chunks of a file, and returns the replicas' result. A relay without it carries no files. */
  transfer?(request: Uint8Array<ArrayBuffer>, signal: AbortSignal): Promise<Uint8Array<ArrayBuffer>>;
}

/** The relay that `MapPbftRelay` adds to an application, or a silo's `/v1/relay`. */
export class HttpRelay implements Relay {
  readonly #url: string;
  readonly #options: RequestInit;

  /** @param options Passed to `fetch`, for example `headers` with `Authorization`. */
  constructor(url: string | URL, options: Omit<RequestInit, 'method' | 'body' | 'signal'> = {}) {
    this.#url = String(url);
    this.#options = options;
  }

  async getId(signal: AbortSignal): Promise<string> {
    return String(parseObject(fromUtf8(await this.#hedge(this.#url, {}, signal)), "The relay's answer").relay);
  }

  async send(token: string, knownEpoch: number, signal: AbortSignal): Promise<string> {
    const query = knownEpoch === 0 ? '' : `${this.#url.includes('?') ? '&' : '?'}epoch=${knownEpoch}`;
    return fromUtf8(await this.#post(this.#url + query, 'application/jose', token, signal));
  }

  transfer(request: Uint8Array<ArrayBuffer>, signal: AbortSignal): Promise<Uint8Array<ArrayBuffer>> {
    return this.#post(this.#url.replace(/\/?(?=\?|$)/, '/files'), 'application/octet-stream', request, signal);
  }

  #post(url: string, type: string, body: string | Bytes, signal: AbortSignal): Promise<Bytes> {
    const headers = new Headers(this.#options.headers);
    headers.set('Content-Type', type);
    return this.#hedge(url, { method: 'POST', headers, body }, signal);
  }

  /**
   * HTTP does not tell a dead connection from a slow call. So while a request has no answer, a copy goes over another
   * connection every 3 s. The first request stays open, because it may only be slow. Each copy replaces the one before.
   */
  async #hedge(url: string, request: RequestInit & { body?: string | Bytes }, signal: AbortSignal): Promise<Bytes> {
    const bytes = request.body?.length ?? 0;
    const delay = hedgeAfterMilliseconds + 1000 * Math.floor(bytes / slowLinkBytesPerSecond);
    const first = new AbortController();
    let copy = new AbortController();
    let timer: ReturnType<typeof setInterval> | undefined;
    const abort = () => first.abort(signal.reason);
    signal.addEventListener('abort', abort);
    if (signal.aborted) abort();
    try {
      return await new Promise((resolve, reject) => {
        this.#request(url, { ...request, signal: first.signal }).then(resolve, reject);
        timer = setInterval(() => {
          copy.abort();
          const own = (copy = new AbortController()).signal;
          this.#request(url, { ...request, signal: own }).then(resolve, () => {}); // the first may still succeed
        }, delay);
      });
    } finally {
      clearInterval(timer);
      signal.removeEventListener('abort', abort);
      first.abort();
      copy.abort();
    }
  }

  async #request(url: string, request: RequestInit): Promise<Bytes> {
    const response = await fetch(url, { ...this.#options, ...request }).catch((cause: unknown) => {
      const hint = request.signal?.aborted ? '' : " A page of another origin needs the relay's CORS.";
      throw new RelayError(`The relay at ${this.#url} did not answer (${String(cause)}).${hint}`, { cause });
    });
    const { ok, status } = response;
    const body = await readBody(response);
    if (ok) return body;
    const quoted = detailOf(fromUtf8(body)).slice(0, maxQuotedCharacters).replace(/\p{C}/gu, ' ');
    throw new RelayError(`The relay answered with the status ${status}: ${quoted}`, { status });
  }
}

/** Returns the explanation in problem details (RFC 9457), or else the whole text. */
function detailOf(text: string): string {
  try {
    const { detail } = parseObject(text, "The relay's answer");
    return typeof detail === 'string' ? detail : text;
  } catch {
    return text; // a proxy may answer with a page
  }
}

async function readBody({ body, status }: Response): Promise<Bytes> {
  const parts: Uint8Array[] = [];
  let length = 0;
  const write = (chunk: Uint8Array) => {
    parts.push(chunk);
    if ((length += chunk.length) > maxResponseBytes)
      throw new RelayError("The relay's answer is too long.", { status });
  };
  await body?.pipeTo(new WritableStream({ write }));
  return new Uint8Array(await new Blob(parts as Bytes[]).arrayBuffer());
}
