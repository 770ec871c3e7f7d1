// Calls the HTTP API of the silo that served this page. The page's Content Security Policy allows no other server.

const tokenKey = 'pbft.token';

/** The silo refused a request, or does not answer. */
export class ApiError extends Error {
  constructor(status, code, detail, mayHaveExecuted = true) {
    super(detail);
    this.status = status; // the HTTP status; 0 if there was no response
    this.code = code;
    this.mayHaveExecuted = mayHaveExecuted;
  }
}

export function hasToken() {
  return sessionStorage.getItem(tokenKey) !== null;
}

/** Stores the operator's bearer token, which is sent with every request until the tab is closed. */
export function setToken(token) {
  sessionStorage.setItem(tokenKey, token);
}

export function forgetToken() {
  sessionStorage.removeItem(tokenKey);
}

/** Exchanges the single-use code of a link for a token. Throws an ApiError if the silo refuses the code. */
export async function signIn(code) {
  const response = await send('/v1/dashboard/sessions', { method: 'POST', headers: {} }, code);
  setToken((await response.json()).token);
}

/** Runs an action and ignores API errors, because the banner already shows when the silo does not answer. */
export async function ignoreSilence(act) {
  try {
    await act();
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
  }
}

/** Makes a path below /v1/grains. In the query, an array repeats its parameter, and undefined leaves it out. */
export function grainPath(segments, query = {}) {
  const parameters = Object.entries(query).flatMap(([name, values]) => [values ?? []].flat().map((value) => [name, value]));
  return `/v1/grains/${segments.map(encodeURIComponent).join('/')}?${new URLSearchParams(parameters)}`;
}

/** Fetches and parses a JSON document. Here and below, a user is the optional { name, roles } for whom the silo acts. */
export function read(path, user) {
  return exchange('GET', path, undefined, user);
}

/** Fetches a response as plain text. With a body, the request is a POST. */
export async function readText(path, body, user) {
  return textOf(await send(path, requestOf(body === undefined ? 'GET' : 'POST', body, user)));
}

function textOf(response) {
  return response.text().catch(() => {
    throw new ApiError(0, 'unreachable', 'The silo does not answer.');
  });
}

/** Fetches a JSON document that not every silo offers. Returns null for status 404. */
export async function readIfAny(path) {
  try {
    return await read(path);
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return null;
    throw error;
  }
}

/**
 * Sends a PUT, POST or DELETE, and returns the parsed response. The body is an object, or JSON as text. A grain call
 * with a callId runs at most once, however often it is sent.
 */
export async function change(method, path, body, user, callId) {
  try {
    return await exchange(method, path, body, user, callId);
  } catch (error) {
    // Only the silo's own refusal says that nothing has run. A browser does not tell whether it has sent a request.
    const isUnanswered = error instanceof ApiError && (error.status < 400 || (error.status >= 500 && error.code === 'no-answer'));
    if (isUnanswered) error.message += ' The outcome is unknown: the request may have run.';
    throw error;
  }
}

/**
 * Opens a stream of server-sent events, and returns them as { name, data }. This uses fetch, because the browser's
 * EventSource cannot send an Authorization header.
 */
export async function openEvents(path, signal) {
  const response = await send(path, { headers: { Accept: 'text/event-stream' }, signal });
  return eventsOf(response.body.pipeThrough(new TextDecoderStream()).getReader());
}

/** Parses events until the stream ends or breaks. The silo never splits a field over several lines. */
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

/**
 * A reviver for JSON.parse. Numbers above 2^53 would be rounded, so they are kept as raw JSON, which JSON.stringify
 * writes with the original digits.
 */
function keepLargeIntegers(key, value, context) {
  return typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER && JSON.rawJSON ? JSON.rawJSON(context.source) : value;
}

function requestOf(method, body, user, callId) {
  const headers = {};
  if (callId !== undefined) headers['Idempotency-Key'] = callId;
  if (body !== undefined) headers['Content-Type'] = 'application/json';
  if (user !== undefined) headers['Pbft-User'] = JSON.stringify(user).replace(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
  return { method, headers, body: typeof body === 'object' ? JSON.stringify(body) : body };
}

async function exchange(method, path, body, user, callId) {
  const response = await send(path, requestOf(method, body, user, callId));
  const text = await textOf(response);
  try {
    return JSON.parse(text, keepLargeIntegers);
  } catch {
    throw new ApiError(response.status, 'no-json', `The silo's answer to ${path} is not JSON.`);
  }
}

/** Sends a request, with the token if this tab has one. Throws an ApiError unless the response is a success. */
async function send(path, request, token = sessionStorage.getItem(tokenKey)) {
  // Replace characters outside printable ASCII, for which fetch may throw. No valid token contains them, so the silo
  // then reports a wrong token.
  if (token !== null) request.headers.Authorization = `Bearer ${token.replace(/[^ -~]/g, '?')}`;
  let response;
  try {
    response = await fetch(path, { ...request, cache: 'no-store' });
  } catch {
    throw new ApiError(0, 'unreachable', 'The silo does not answer.');
  }

  if (response.ok) return response;
  const problem = await response.json().catch(() => null);
  throw new ApiError(response.status, problem?.code ?? 'no-answer', problem?.detail ?? `The silo answers ${response.status} to ${request.method ?? 'GET'} ${path}.`, problem?.mayHaveExecuted);
}
