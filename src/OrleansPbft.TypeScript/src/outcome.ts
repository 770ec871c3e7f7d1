// The rules are in docs/reference/signed-call-format.md.
import { decodeJwt } from 'jose';
import { type Bytes, areEqual, check, fromUtf8, toUtf8 } from './bytes.js';
import type { Cluster } from './cluster.js';
import { sha256 } from './crypto.js';
import { CallExpiredError, CallFailedError, CallIdConflictError } from './errors.js';
import { parseObject } from './json.js';
import { type VerifiedReceipt, verifyAnswer } from './receipt.js';
import { type Claims, grainService, toOutcome } from './signed-call.js';

/** A result, with the receipt that proves it. */
export interface Proven<Value> {
  /** A number that a double cannot hold is a string with its digits. A method without a result gives null. */
  readonly value: Value;
  readonly receipt: VerifiedReceipt;
}

/** A receipt proves that one attempt was refused, which does not settle its call. */
export class AttemptRefusedError extends Error {}

/** Decodes a token without verifying it. */
export function readClaims(token: string): Claims {
  try {
    return decodeJwt<Claims>(token);
  } catch (cause) {
    throw new TypeError('The text is not the token of a signed call.', { cause });
  }
}

/** The sentences for those codes of docs/reference/errors.md that a call of a grain can get. */
const sentences = new Map([
  ['program-not-agreed', 'The replicas have yet to agree on their program.'],
  ['mixed-request', 'Calls of grains cannot share a request with those of another service. Send them separately.'],
]);

function describeReason(result: Bytes): string {
  const text = fromUtf8(result);
  if (result[0] !== 0xff) return text.split('\0')[0] ?? ''; // an exception's details follow the zero
  const code = text.slice(1).split('\ufffd').join(' '); // the bytes before a code and its arguments are not UTF-8
  return sentences.get(code) ?? code;
}

/**
 * Returns what a receipt proves that a token has returned.
 * @param knownEpoch The newest epoch that was known before the token was sent.
 * @throws CallFailedError, CallIdConflictError or CallExpiredError if it proves that. Any other error proves nothing.
 */
export async function verifyOutcome(
  token: string,
  text: string,
  cluster: Cluster,
  knownEpoch: number,
): Promise<Proven<unknown>> {
  const receipt = await verifyAnswer(text, cluster, knownEpoch);
  const { call, signedCall } = receipt;
  check(call?.service === grainService, 'The receipt shows no call of a grain.');
  check(
    areEqual(call.operation, call.isAbridged ? await sha256(token) : toUtf8(token)),
    'The receipt is that of another call.',
  );

  // A relay can provoke any other status, show its true receipt, and have the call run later.
  if (!signedCall && call.status !== 'done') {
    const reason = describeReason(call.result);
    throw new AttemptRefusedError(`This attempt ended with the status '${call.status}'. ${reason}`);
  }

  // Of an abridged call, only who has the token knows that it was signed.
  const result = signedCall ?? toOutcome(parseObject(fromUtf8(call.result), "The call's result"));
  switch (result.outcome) {
    case 'returned':
      return { value: result.value, receipt };
    case 'failed':
      throw new CallFailedError(result.message, receipt, result.exception);
    case 'expired':
      throw new CallExpiredError(readClaims(token).jti, token, receipt);
    case 'conflict':
      throw new CallIdConflictError(readClaims(token).jti, receipt);
  }
}
