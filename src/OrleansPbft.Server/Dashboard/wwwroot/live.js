// Follows the silo's server-sent events, and reconnects. Asks the user for the operator's token if the silo requires
// it.

import { ApiError, forgetToken, openEvents, read, readIfAny, setToken, signIn } from './api.js';
import { signInCode } from './routes.js';

const retryFirstMs = 500;
const retryMaxMs = 5000;
const pollMs = 2000;
const documents = new Set(['status', 'live', 'protocol', 'trace']);

/**
 * How long the stream may be silent before the connection counts as lost. A working silo sends its throughput every
 * second.
 */
const silenceMs = 5000;

/** Follows a silo until the page is closed, or until the user declines to give the token.
  *  on.state gets 'live', 'polling' (the silo answers, but has no stream to spare), 'off' (the silo records nothing), 'lost',
  *  'locked' (the silo requires its token) or 'forbidden' (the silo is open only to its own machine).
  *  on.status, on.live, on.protocol and on.trace get documents.
  *  on.begin is called for each new connection, before its first document. Nothing waits for it.
  *  on.askForToken(reason, hasEnded) returns the link or the token that the user enters, or null.
  *  code is the single-use code of the link that has opened the page, if any. */
export async function follow(on, code) {
  let refusal = await redeem(code); // shown only if this tab has not signed in before
  let isUntried = false; // true from the input of a token until the silo accepts it
  let retryMs = retryFirstMs;
  for (;;) {
    try {
      if (await listen(on)) {
        [refusal, isUntried] = [null, false];
        retryMs = retryFirstMs;
        await pause(retryFirstMs / 2); // the stream worked until now, so reconnect quickly
      } else {
        await poll(on);
        [refusal, isUntried] = [null, false];
        await pause(pollMs);
      }
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      const isLocked = error.status === 401 || error.code === 'operator-only';
      on.state(isLocked ? 'locked' : error.status === 403 ? 'forbidden' : 'lost');
      if (isLocked) {
        forgetToken();
        const entered = await on.askForToken(refusal ?? (isUntried ? error.message : null), !isUntried && error.code === 'token-wrong');
        if (entered === null) return;
        const linked = signInCode(entered);
        [refusal, isUntried] = [await redeem(linked), linked === undefined];
        if (isUntried) setToken(entered);
      } else {
        await pause(retryMs);
        retryMs = Math.min(retryMs * 2, retryMaxMs);
      }
    }
  }
}

/** Signs in with the code of a link, if there is one. Returns why the silo has refused it, or else null. */
async function redeem(code) {
  try {
    if (code !== undefined) await signIn(code);
    return null;
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return error.message;
  }
}

/**
 * Passes on the events of one stream, until the stream ends or falls silent. Returns false if no stream can be opened.
 */
async function listen(on) {
  const connection = new AbortController();
  const watch = () => setTimeout(() => connection.abort(), silenceMs);
  let watchdog = watch();
  try {
    const events = await openEvents('/v1/events', connection.signal);
    on.state('live');
    on.begin();
    for await (const { name, data } of events) {
      clearTimeout(watchdog);
      watchdog = watch();
      // Run the handler in its own microtask, so that an error in one panel does not end the stream.
      if (documents.has(name)) queueMicrotask(() => on[name](JSON.parse(data)));
    }

    return true;
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return false; // the caller falls back to poll(), which reports the cause
  } finally {
    clearTimeout(watchdog);
  }
}

/** Asks the silo for what a stream would have sent. */
async function poll(on) {
  const [status, live] = await Promise.all([read('/v1/status'), readIfAny('/v1/live')]);
  on.state(live === null ? 'off' : 'polling');
  on.status(status);
  if (live === null) return;
  on.begin();
  on.live(live);
}

function pause(ms) {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
