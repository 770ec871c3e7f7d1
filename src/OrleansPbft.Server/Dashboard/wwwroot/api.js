// Talks to the silo that served this page. The page's security policy allows no other server.

const tokenKey = 'pbft.token';

/** The silo refused a request, or does not answer. */
export class ApiError extends Error {
  constructor(status, code, detail) {
    super(detail);
    this.status = status; // 0: nobody answered
    this.code = code;
  }
}

export function hasToken() {
  return sessionStorage.getItem(tokenKey) !== null;
}

/** Sends this token with every request, until the tab is closed. */
export function setToken(token) {
  sessionStorage.setItem(tokenKey, token);
}

/** Reads a document. */
export function read(path) {
  return exchange('GET', path);
}

/** Reads a text as it is. */
export async function readText(path) {
  const response = await send(path, { headers: {} });
  return response.text().catch(() => {
    throw new ApiError(0, 'unreachable', 'The silo does not answer.');
  });
}

/** Reads a document that not every silo has; null if this one does not. */
export async function readIfAny(path) {
  try {
    return await read(path);
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return null;
    throw error;
  }
}

/** Changes something. The body is an object, or JSON as text. */
export function change(method, path, body) {
  return exchange(method, path, body);
}

/** Opens a stream of server-sent events, and returns them as { name, data }. The browser's EventSource cannot send a token. */
export async function openEvents(path, signal) {
  const response = await send(path, { headers: { Accept: 'text/event-stream' }, signal });
  return eventsOf(response.body.pipeThrough(new TextDecoderStream()).getReader());
}

/** Ends when the stream ends or breaks. The silo writes each field in one line. */
async function* eventsOf(reader) {
  let rest = '';
  for (;;) {
    const { value, done } = await reader.read().catch(() => ({ done: true }));
    if (done) return;
    const blocks = (rest + value).split('\n\n');
    rest = blocks.pop();
    for (const block of blocks) {
      const field = (name) => block.split('\n').find((line) => line.startsWith(`${name}: `))?.slice(name.length + 2);
      if (field('data') !== undefined) yield { name: field('event'), data: field('data') };
    }
  }
}

/** A balance above 2^53 would be shown rounded. JSON.stringify writes raw JSON as it came. */
function keepLargeIntegers(key, value, context) {
  return typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER && JSON.rawJSON ? JSON.rawJSON(context.source) : value;
}

async function exchange(method, path, body) {
  const headers = { Accept: 'application/json' };
  if (body !== undefined) headers['Content-Type'] = 'application/json';
  const response = await send(path, { method, headers, body: typeof body === 'object' ? JSON.stringify(body) : body });
  try {
    return JSON.parse(await response.text(), keepLargeIntegers);
  } catch {
    throw new ApiError(response.status, 'no-json', `The silo's answer to ${path} is not JSON.`);
  }
}

/** Sends a request with the token, if this tab has one. Returns the response only if it is a success. */
async function send(path, request) {
  // fetch would throw for some characters that a person can type. No token has them, so the silo says that it is wrong.
  if (hasToken()) request.headers.Authorization = `Bearer ${sessionStorage.getItem(tokenKey).replace(/[^ -~]/g, '?')}`;
  let response;
  try {
    response = await fetch(path, { ...request, cache: 'no-store' });
  } catch {
    throw new ApiError(0, 'unreachable', 'The silo does not answer.');
  }

  if (response.ok) return response;
  const problem = await response.json().catch(() => null);
  throw new ApiError(response.status, problem?.code ?? 'failure', problem?.detail ?? `The silo answers ${response.status} to ${request.method ?? 'GET'} ${path}.`);
}
