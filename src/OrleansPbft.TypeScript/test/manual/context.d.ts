// The variables that the manual's examples use without declaring them.
import type { Cluster, Grain, GrainsOf, Sealer, Signer, SigningClient } from 'orleanspbft';
import type { components as Components, paths } from './api.js';

declare global {
  type components = Components;

  const account: Grain<GrainsOf<paths>['Account']>;
  const client: SigningClient<GrainsOf<paths>>;
  const cluster: Cluster;
  const clusterFile: string;
  const der: ArrayBuffer;
  const message: MessageEvent<string>;
  const payments: Map<string, unknown>;
  const pdf: Blob;
  const pem: string;
  const sealer: Sealer;
  const signer: Signer;
  const tender: Grain<GrainsOf<paths>['Tender']>;
  const text: string;
  const token: string;
  const vault: { sign(algorithm: string, message: Uint8Array): Promise<Uint8Array> };

  function show(value: unknown): void;
}
