// The formats are in docs/reference/signed-call-format.md.
import { base64url } from 'jose';
import { type Bytes, check, concat, fromUtf8, toHex } from './bytes.js';
import { computeId, importKey, isSignedBy } from './crypto.js';
import { type GrainException, VerificationError } from './errors.js';
import { asObject, parseJson, parseObject } from './json.js';

export const grainService = 'Grains';

export interface GrainCall {
  readonly grain: string;
  readonly key: string;
  readonly call: string;
  readonly args: unknown;
}

/** The payload of a token. */
export interface Claims {
  readonly aud: string;
  readonly relay: string;
  readonly jti: string;
  readonly exp: number;
  readonly read: boolean;
  readonly call: GrainCall;
}

/** How a signed call has ended. Only `returned` can have changed a grain. */
export type Outcome =
  | Readonly<{ outcome: 'returned'; value: unknown }>
  | Readonly<{ outcome: 'failed'; message: string; exception: GrainException | undefined }>
  | Readonly<{ outcome: 'expired' | 'conflict' }>;

/**
 * A call whose signature by a user has been verified. A write that is sent again gets another receipt, but
 * does not run again. So count writes by `signer`, `id` and `time`, which are equal in all of those receipts.
 */
export type SignedCall = Outcome & {
  /** The id of the user's key. */
  readonly signer: string;
  /** The id that the signer gave the call. The signer can use it again after a day. */
  readonly id: string;
  readonly isRead: boolean;
  /** Empty for a built-in read. */
  readonly grain: string;
  readonly key: string;
  readonly method: string;
  /**
   * As they were signed. If a grain's method has returned, it got these values under these names, and null for any
   * that are missing. A number may be in a string. 1.0.0-rc.3 did not guarantee that, so prefer the call's `value`.
   */
  readonly args: unknown;
  /** The agreed time at which the call ran; the receipt's time if it never ran. */
  readonly time: Date;
  /** True if nothing ran for this receipt, which only repeats the outcome from `time`. */
  readonly isRepetition: boolean;
};

/** The base64 of a brace begins with this letter, and no JSON does. */
export const isToken = (operation: Bytes): boolean => operation[0] === 'e'.charCodeAt(0);

/** Reads a token to which the replicas have given an outcome. Not even a quorum can name a user who has not signed. */
export async function readSignedCall(token: Bytes, result: Bytes, time: Date): Promise<SignedCall> {
  const { key, payload } = await verifyToken(fromUtf8(token)).catch((cause: unknown) => {
    throw new VerificationError("The receipt's call is not signed by the key that it names.", { cause });
  });
  const members = parseObject(fromUtf8(result), "The call's result");
  const { ranAt } = members;
  // The replicas refuse arguments with a repeated member, and the receipt of that refusal must verify.
  const claims = parseJson(payload, 'The signed call', members.outcome !== 'returned');
  asObject(asObject(claims, 'The signed call').call, 'The signed call');
  const { jti, read, call } = claims as Claims;
  return {
    ...toOutcome(members),
    signer: toHex(await computeId(key)),
    id: jti,
    isRead: read,
    grain: call.grain,
    key: call.key,
    method: call.call,
    args: call.args,
    time: ranAt === undefined ? time : new Date(Math.floor(Number(ranAt) / 1000)),
    isRepetition: ranAt !== undefined,
  };
}

async function verifyToken(token: string): Promise<{ key: Bytes; payload: string }> {
  const [header = '', payload = '', signature = ''] = token.split('.');
  const decode = (part: string) => concat(base64url.decode(part));
  const { jwk } = parseObject(fromUtf8(decode(header)), 'The token') as { jwk: { x: string; y: string } };
  const key = concat(decode(jwk.x), decode(jwk.y));
  check(
    await isSignedBy(await importKey(key), decode(signature), concat(`${header}.${payload}`)),
    'Its signature is wrong.',
  );
  return { key, payload: fromUtf8(decode(payload)) };
}

export function toOutcome({ outcome, value, message, exception }: Record<string, unknown>): Outcome {
  if (outcome === 'returned') return { outcome, value };
  if (outcome === 'failed')
    return { outcome, message: String(message), exception: withoutAssembly(exception as GrainException | undefined) };
  check(
    outcome === 'expired' || outcome === 'conflict',
    'The receipt has an unknown kind of outcome. Use a newer release.',
  );
  return { outcome };
}

const withoutAssembly = (exception?: GrainException) =>
  exception && { ...exception, type: exception.type.replace(/,.*/, '') };
