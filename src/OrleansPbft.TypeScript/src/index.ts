export {
  type CallIdOutcome,
  type CallOptions,
  type ClientInfo,
  type Grain,
  type OutcomeOptions,
  type SendOptions,
  SigningClient,
  type SigningClientOptions,
} from './client.js';
export { Cluster } from './cluster.js';
export { Commitment, type Opening } from './commitment.js';
export * from './errors.js';
export { type DownloadOptions, type FileTarget, FileUpload, type TransferOptions, downloadFile } from './files.js';
export { type HistoryEntry, type HistoryPage, type HistoryQuery, verifyHistoryProof } from './history.js';
export type { GrainsOf } from './openapi.js';
export type { Proven } from './outcome.js';
export { type LedgerCall, type VerifiedReceipt, type VerifyOptions, verifyReceipt } from './receipt.js';
export { HttpRelay, type Relay } from './relay.js';
export { type Opened, type SealOptions, type Sealed, Sealer, SealingKey } from './sealing.js';
export type { Outcome, SignedCall } from './signed-call.js';
export { type SignCallback, Signer } from './signer.js';
