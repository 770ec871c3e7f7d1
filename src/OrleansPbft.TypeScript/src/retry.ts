// The same rules as those of CallRetry in .NET. They are in docs/guides/retries.md.
import { OutcomeUnknownError, RelayError, VerificationError } from './errors.js';
import { AttemptRefusedError } from './outcome.js';

const delaysMilliseconds = [200, 1000, 5000];
/** No attempt begins later than this after the first. */
const periodMilliseconds = 60_000;
const tooManyRequests = 429;

/** Makes attempts until one has an outcome, or until another attempt is not worth waiting for. */
export async function retry<Result>(attempt: () => Promise<Result>, signal?: AbortSignal): Promise<Result> {
  const began = performance.now();
  for (const delay of delaysMilliseconds) {
    try {
      return await attempt();
    } catch (error) {
      const isWorthWaiting = isTransient(error) && performance.now() - began + delay <= periodMilliseconds;
      if (!isWorthWaiting || !(await wait(delay, signal))) throw error;
    }
  }
  return attempt();
}

function isTransient(error: unknown): boolean {
  if (!(error instanceof OutcomeUnknownError || error instanceof RelayError)) return false;
  const cause = error instanceof RelayError ? error : error.cause;
  if (cause instanceof RelayError)
    return cause.status === undefined || cause.status === tooManyRequests || cause.status >= 500;
  return !(cause instanceof VerificationError || cause instanceof AttemptRefusedError);
}

/** Returns false if the signal aborts first. */
function wait(milliseconds: number, signal?: AbortSignal): Promise<boolean> {
  if (signal?.aborted) return Promise.resolve(false);
  return new Promise((resolve) => {
    const end = () => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', end);
      resolve(!signal?.aborted);
    };
    const timer = setTimeout(end, milliseconds);
    signal?.addEventListener('abort', end);
  });
}
