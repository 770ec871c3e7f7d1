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

/** The relay could not be reached, or has refused. If a call raises this error itself, nothing was signed. */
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
 * The call may have run, and may still run. Pass {@link token} to `SigningClient.send` to learn its outcome.
 * If `cause` is a {@link VerificationError}, the relay has answered with something that proves nothing about the call.
 */
export class OutcomeUnknownError extends PbftError {
  override readonly name = 'OutcomeUnknownError';

  constructor(
    reason: string,
    /** The signed call. */
    readonly token: string,
    /** From this agreed time on, the call can no longer begin. */
    readonly expiresAt: Date,
    options?: ErrorOptions,
  ) {
    super(`The call's outcome is unknown. ${reason}`, options);
  }
}

/**
 * A receipt proves that the signed call has changed no grain, and never will.
 * @hideconstructor
 */
export abstract class CallError extends PbftError {
  constructor(
    message: string,
    /** The proof of this outcome. */
    readonly receipt: VerifiedReceipt,
  ) {
    super(message);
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

/** The grain has thrown, or the call was not allowed or did not fit its method. A write's id is spent. */
export class CallFailedError extends CallError {
  override readonly name = 'CallFailedError';

  constructor(
    message: string,
    receipt: VerifiedReceipt,
    /** What the grain has thrown, if the receipt has its class. */
    readonly exception: GrainException | undefined,
  ) {
    super(message, receipt);
  }
}

/** The token expired before it ran. Its id was not spent by then, so the call may be signed again with that id. */
export class CallExpiredError extends CallError {
  override readonly name = 'CallExpiredError';
}

/** Another call of the same signer has spent the id. */
export class CallIdConflictError extends CallError {
  override readonly name = 'CallIdConflictError';
}
