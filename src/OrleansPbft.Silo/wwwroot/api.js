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

/** Asks the user for the token, or returns null if the user cancels. app.js sets it. */
let askForToken = async () => null;

export function setTokenDialog(ask) {
  askForToken = ask;
}

/** Reads a document. */
export function read(path) {
  return exchange('GET', path, undefined, null);
}

/** Reads a document that only the operator may, with the token if this tab has one. It never asks the user. */
export function readAsOperator(path) {
  return exchange('GET', path, undefined, sessionStorage.getItem(tokenKey));
}

/** Reads a document that not every silo has; null if this one does not. */
export async function readIfAny(path) {
  try {
    return await read(path);
  } catch (error) {
    if (error instanceof ApiError && (error.status === 404 || error.status === 403)) return null;
    throw error;
  }
}

/** Changes something. The body is an object, or JSON as text. If the silo requires a token, asks the user for it and keeps it until this tab is closed. */
export async function change(method, path, body) {
  for (;;) {
    const known = sessionStorage.getItem(tokenKey);
    let reason = null; // null the first time, because no wrong token was given yet
    try {
      return await exchange(method, path, body, known);
    } catch (error) {
      if (!(error instanceof ApiError) || error.status !== 401) throw error;
      if (known !== null) reason = error.message;
    }

    sessionStorage.removeItem(tokenKey);
    const token = await askForToken(reason);
    if (token === null) throw new ApiError(401, 'no-token', 'Nothing was changed, because the silo requires its token.');
    sessionStorage.setItem(tokenKey, token);
  }
}

/** A balance above 2^53 would be shown rounded. JSON.stringify writes raw JSON as it came. */
function keepLargeIntegers(key, value, context) {
  return typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER && JSON.rawJSON ? JSON.rawJSON(context.source) : value;
}

async function exchange(method, path, body, token) {
  const headers = { Accept: 'application/json' };
  if (body !== undefined) headers['Content-Type'] = 'application/json';
  if (token !== null) headers.Authorization = `Bearer ${token}`;
  let response;
  try {
    response = await fetch(path, { method, headers, body: typeof body === 'object' ? JSON.stringify(body) : body, cache: 'no-store' });
  } catch {
    throw new ApiError(0, 'unreachable', 'The silo does not answer.');
  }

  let document = null;
  try {
    document = JSON.parse(await response.text(), keepLargeIntegers);
  } catch {
    if (response.ok) throw new ApiError(response.status, 'no-json', `The silo's answer to ${path} is not JSON.`);
  }

  if (response.ok) return document;
  throw new ApiError(response.status, document?.code ?? 'failure', document?.detail ?? `The silo answers ${response.status} to ${method} ${path}.`);
}
