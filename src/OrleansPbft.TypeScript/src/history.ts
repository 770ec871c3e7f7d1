import { check, fromUtf8 } from './bytes.js';
import type { Cluster } from './cluster.js';
import { parseObject } from './json.js';
import type { Proven } from './outcome.js';
import { type VerifyOptions, verifyReceipt } from './receipt.js';
import { grainService } from './signed-call.js';

/** Selects entries of a grain's history. The default is the newest 50. */
export interface HistoryQuery {
  /** The `next` of the previous page. */
  readonly after?: number | undefined;
  /** The most entries, from 1 to 100. */
  readonly limit?: number;
  readonly oldestFirst?: boolean;
  /** Selects exactly this entry. */
  readonly number?: number;
  /** What the entries, and thus the receipt, reveal. The default is all that the reader may see. */
  readonly parts?: 'None' | 'Values' | 'Events' | 'All';
  /** Has no effect: every entry has its `callId`. */
  readonly withCallIds?: boolean;
}

/** Consecutive entries of a grain's history, in the direction of reading. */
export interface HistoryPage {
  readonly grain: string;
  readonly key: string;
  readonly entries: readonly HistoryEntry[];
  /** What the reader asked for. Missing in a proof from 1.0.0-rc.3. */
  readonly query?: HistoryQuery;
  /** The number of the history's newest entry, or 0 for none. Missing in a proof from 1.0.0-rc.3. */
  readonly last?: number;
  /**
   * True if the page has every entry from 1 to `last`, and the history was never off. The entries' changes and events
   * may still be withheld or abridged.
   */
  readonly isComplete: boolean;
  /** Missing on the last page. */
  readonly next?: number;
  /** The number of the last entry that the grain has erased; 0 for none. */
  readonly erasedThrough: number;
  /** The number of the last entry that has expired; 0 for none. */
  readonly expiredThrough: number;
  /** True if the history was off at some time after its newest entry. */
  readonly endsWithGap: boolean;
}

/** What one call has done to one grain. */
export interface HistoryEntry {
  /** From 1, without gaps. */
  readonly number: number;
  /** The agreed time, in ISO 8601. */
  readonly time: string;
  /** The id of the cluster that ran the call. */
  readonly cluster: string;
  /** An entry of an earlier cluster came with an import or a recovery, so only the founders vouch for it. */
  readonly vouchedBy: 'replicas' | 'founders';
  /** The sequence number of the transaction's batch. */
  readonly sequence: number;
  /** The transaction's index in that batch. */
  readonly operation: number;
  readonly method: string;
  readonly cause: 'Call' | 'OneWayCall' | 'Reminder' | 'StreamItem' | 'OutboxCallback' | 'Upgrade';
  /** The reminder's name, the stream's path, or the outbox request's id. */
  readonly source?: string;
  readonly callingGrain?: string;
  /** `client` is the id of the key that signed. A `user` rests on that key's word. */
  readonly caller?: Readonly<{
    client: string;
    clientName?: string;
    user?: string;
    relay?: string;
    relayName?: string;
  }>;
  /** The id of the client's call, if it had one. */
  readonly callId?: string;
  readonly reentrantMethods?: readonly string[];
  /** `None`, or names of .NET's `HistoryNotes`, such as `Deleted, FollowsGap`. */
  readonly notes: string;
  /** Missing if withheld or not selected. A value of more than 4 KiB has only a `digest`. */
  readonly changes?: readonly Readonly<{
    name: string;
    kind: 'Set' | 'Removed' | 'Cleared';
    key?: unknown;
    value?: unknown;
    digest?: string;
  }>[];
  /** Missing if withheld or not selected. */
  readonly events?: readonly Readonly<{ position: string; name: string; data: unknown; namespace?: string }>[];
}

export const readHistory = 'ReadHistory';

/**
 * Verifies somebody else's proof of entries of a history, without using the network. Check the page's `grain` and
 * `key`. The proof shows only the entries that its reader selected, as they were at the receipt's time. `last` and
 * `isComplete` say whether there were others.
 * @param text The receipt of a read of the history, from `Grain.history`, .NET or the console.
 * @param cluster The trusted keys, as for {@link verifyReceipt}.
 * @param options Whether to trust retired keys.
 * @throws VerificationError if the receipt is not valid, or is that of another call.
 * @throws RetiredKeysError if it is intact, but too few of its signers' keys are still in use.
 */
export async function verifyHistoryProof(
  text: string,
  cluster: Cluster,
  options?: VerifyOptions,
): Promise<Proven<HistoryPage>> {
  const receipt = await verifyReceipt(text, cluster, options);
  const { call, signedCall } = receipt;
  const problem = 'The receipt does not show a successful read of a history.';
  check(call?.service === grainService && call.status === 'done', problem);
  check(
    !call.isAbridged,
    'The ledger has not kept the call, because it was too long. So the receipt proves no history.',
  );

  // Only the operation tells a history apart, because any grain can return JSON that looks like a page.
  if (signedCall) {
    check(signedCall.outcome === 'returned' && signedCall.isRead, problem);
    check(signedCall.grain === '' && signedCall.method === readHistory, problem);
    return toPage({ value: signedCall.value, receipt });
  }
  const called = parseObject(fromUtf8(call.operation), "The receipt's call");
  check(called.grain === '' && called.call === readHistory, problem);
  return toPage({ value: parseObject(fromUtf8(call.result), "The call's result"), receipt });
}

/** A quorum has signed the value as a page, so its shape needs no check. */
export function toPage({ value, receipt }: Proven<unknown>): Proven<HistoryPage> {
  const page = value as HistoryPage;
  const entries = page.entries.map((entry): HistoryEntry => ({
    ...entry,
    vouchedBy: entry.cluster === receipt.cluster ? 'replicas' : 'founders',
  }));
  const isComplete =
    entries.length === page.last && !page.endsWithGap && !entries.some(({ notes }) => notes.includes('FollowsGap'));
  return { value: { ...page, entries, isComplete }, receipt };
}
