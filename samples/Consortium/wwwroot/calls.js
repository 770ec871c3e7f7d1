// Sends calls, and records what their receipts prove. Nothing here knows whether the server was told to lie.
import { CallExpiredError, CallFailedError, OutcomeUnknownError, RelayError, VerificationError } from 'orleanspbft';
import { cluster, signIn } from './users.js';

const storageKey = `${cluster.id}/unresolved`;

/** The writes and the failed reads, newest first. Each has a `title`, a `verdict` and a `detail`. */
export const activity = JSON.parse(sessionStorage.getItem(storageKey)) ?? [];

/** The entries of the user's current action, which stay above the failed reads that follow it. */
const current = new Set();

export const beginAction = () => current.clear();

/** Puts an entry of the current action at the top. */
export function report(entry) {
  if (activity.includes(entry)) activity.splice(activity.indexOf(entry), 1);
  activity.unshift(entry);
  current.add(entry);
}

export const isUnresolved = (entry) => entry.token !== undefined && entry.receipt === undefined;

/** Sends a signed write, and returns its entry of the activity. */
export function write(user, title, token) {
  const entry = { user, title, token, verdict: 'Unknown', detail: 'No answer has arrived.' };
  report(entry);
  saveUnresolved(); // before it is sent, so that a reload cannot lose the token
  return send(entry);
}

/** Sending a token again is safe, because it runs at most once. A call with a new id could pay twice. */
export async function send(entry) {
  report(entry);
  const { client } = await signIn(entry.user);
  try {
    const { receipt } = await client.send(entry.token);
    const detail = `${receipt.signers.length} replicas have signed it.`;
    Object.assign(entry, { verdict: 'Done', detail, receipt: receipt.text });
  } catch (error) {
    Object.assign(entry, judge(error));
  }
  saveUnresolved();
  return entry;
}

/** Returns the proven value of a read, or else undefined. */
export async function read(title, reading) {
  try {
    return (await reading).value;
  } catch (error) {
    activity.splice(current.size, 0, { title, ...judge(error) });
    return undefined;
  }
}

function judge(error) {
  if (error instanceof CallFailedError) return { verdict: 'Refused', detail: error.message, receipt: error.receipt.text };
  // This page signs each id only once, so an expired token settles its call.
  if (error instanceof CallExpiredError)
    return { verdict: 'Refused', detail: 'The call expired before it ran.', receipt: error.receipt.text };
  if (error instanceof RelayError) return { verdict: 'Unknown', detail: `Nothing is proven. ${error.message}` };
  if (!(error instanceof OutcomeUnknownError)) throw error;
  // A false receipt is a lie. A missing one may be just an outage.
  return error.cause instanceof VerificationError
    ? { verdict: 'Caught', detail: `The web server lied. ${error.cause.message}` }
    : { verdict: 'Unknown', detail: `Nothing is proven. ${error.cause.message}` };
}

function saveUnresolved() {
  sessionStorage.setItem(storageKey, JSON.stringify(activity.filter(isUnresolved)));
}
