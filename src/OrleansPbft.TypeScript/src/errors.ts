import type { VerifiedReceipt } from './receipt.js';

/**
 * The base of this package's errors. A wrong argument raises a `TypeError` or a `RangeError` instead.
 * @hideconstructor
 */
export abstract class PbftError extends Error {}

/** A receipt or a cluster file is malformed, or does not prove what it should. */
export class VerificationError extends PbftError {
  override readonly name = 'VerificationError';
}

/**
 * A receipt is intact, but too many of the keys that signed it have been retired, and may have been stolen since. Ask
 * for a new proof. If you know that the receipt is older than any theft, pass `trustRetiredKeys`.
 */
export class RetiredKeysError extends PbftError {
  override readonly name = 'RetiredKeysError';
}

/** A value could not be sealed or opened, or a plaintext was refused in place of a sealed value or for an unknown grain type. */
export class SealingError extends PbftError {
  override readonly name = 'SealingError';
}

/** The relay could not be reached, or has refused. If a read or `sign` raises this error itself, nothing was signed. */
export class RelayError extends PbftError {
  override readonly name = 'RelayError';
  /** The HTTP status; undefined if there was no response. */
  readonly status: number | undefined;

  constructor(message: string, options: ErrorOptions & { status?: number } = {}) {
    super(message, options);
    this.status = options.status;
  }
}

/**
 * The call may have run, and may still run. Repeat it with the same {@link callId}, and never with a new one.
 * If `cause` is a {@link VerificationError}, the relay has answered with something that proves nothing about the call.
 */
export class OutcomeUnknownError extends PbftError {
  override readonly name: string = 'OutcomeUnknownError';

  constructor(
    reason: string,
    /** The call's id, which is random unless the call was given one. */
    readonly callId: string,
    /** The last attempt, for `SigningClient.send`; undefined if that attempt was not signed. */
    readonly token: string | undefined,
    options?: ErrorOptions,
  ) {
    super(`The call's outcome is unknown. ${reason}`, options);
  }
}

/**
 * The agreed time has passed the token's expiry, so that token will never run. Another one with the same id may, so
 * make the call again with the same `callId`.
 */
export class CallExpiredError extends OutcomeUnknownError {
  override readonly name = 'CallExpiredError';

  constructor(
    callId: string,
    token: string,
    /** The proof that this token has expired. */
    readonly receipt: VerifiedReceipt,
  ) {
    super(
      `This token has expired, and will never run. Make the call again with the same id, ${callId}. If it has expired too soon, check this machine's clock.`,
      callId,
      token,
    );
  }
}

/** An exception that a grain has thrown. */
export interface GrainException {
  /** The full name of its class, such as `System.UnauthorizedAccessException`. */
  readonly type: string;
  /** The fields that the application has declared in that class. */
  readonly fields: Readonly<Record<string, unknown>>;
  /** The `ParamName` of an `ArgumentException`. */
  readonly parameter?: string;
}

/**
 * The grain has thrown, or the call was not allowed or did not fit its method. Nothing changed. That is the outcome of a
 * write's id, so another try takes another id.
 */
export class CallFailedError extends PbftError {
  override readonly name = 'CallFailedError';

  constructor(
    message: string,
    /** The proof of this outcome. */
    readonly receipt: VerifiedReceipt,
    /** What the grain has thrown, if the receipt has its class. */
    readonly exception: GrainException | undefined,
  ) {
    super(message);
  }
}

/** A call with this id exists, and is spelt differently. It may be an earlier attempt at the same work, which has run. */
export class CallIdConflictError extends PbftError {
  override readonly name = 'CallIdConflictError';

  constructor(
    callId: string,
    /** The proof that this token will never run. */
    readonly receipt: VerifiedReceipt,
    /** How the first call with this id has ended, if the client could learn that. */
    readonly firstStatus: 'Done' | 'Failed' | 'NotRecorded' = 'NotRecorded',
  ) {
    const advice = {
      Done: 'That call is done, and may be an earlier attempt at the same work. Ask for its outcome.',
      Failed: 'That call has failed, and has changed nothing. Take another id for this one.',
      NotRecorded: 'It may be an earlier attempt at the same work, so ask for its outcome.',
    };
    super(
      `A call with the id ${callId} exists, but differs in its grain, its method, or the spelling of its arguments. ${advice[firstStatus]}`,
    );
  }
}
