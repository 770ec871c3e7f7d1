// The rules are in docs/reference/signed-call-format.md.
import { decodeJwt } from 'jose';
import { areEqual, check, fromUtf8, toUtf8 } from './bytes.js';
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
    const [reason = ''] = fromUtf8(call.result).split('\0'); // an exception's details follow the zero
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
