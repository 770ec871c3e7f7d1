import { base64url } from 'jose';
import { type Bytes, concat, fromHex, hasLoneSurrogate, idBytes, toHex } from './bytes.js';
import type { Cluster } from './cluster.js';
import { sha256 } from './crypto.js';
import {
  CallExpiredError,
  CallFailedError,
  CallIdConflictError,
  OutcomeUnknownError,
  RelayError,
  SealingError,
} from './errors.js';
import { type HistoryPage, type HistoryQuery, readHistory, toPage } from './history.js';
import { toJson } from './json.js';
import type { Grains, Method } from './openapi.js';
import { type Proven, readClaims, verifyOutcome } from './outcome.js';
import type { Relay } from './relay.js';
import { retry } from './retry.js';
import { refusePlaintext } from './schema.js';
import { Semaphore } from './semaphore.js';
import type { Claims, GrainCall } from './signed-call.js';
import type { Signer } from './signer.js';

const defaultLifetimeSeconds = 60;
const maxLifetimeSeconds = 300;
const defaultTimeoutMilliseconds = 30_000;
const maxCallIdLength = 200;
const sealingFormatVersion = 3;
const maxTokenLength = 128 << 10;
/** A relay refuses more from one signer. */
const maxCallsInFlight = 16;
/** For so long after its expiry, the replicas know whether a token has run. */
const proofSeconds = 12 * 3600;

/** Who signs, through which relay, and for which cluster. */
export interface SigningClientOptions {
  /** The keys against which each receipt is verified. */
  readonly cluster: Cluster;
  /** The user's key, which a domain's authority must have enrolled. */
  readonly signer: Signer;
  /** A relay of the user's domain. */
  readonly relay: Relay;
  /** For how long after signing the relay can have a call run, from 1 to 300. The default is 60. */
  readonly lifetimeSeconds?: number;
}

/** The options of anything that waits for the relay. */
export interface SendOptions {
  /** Ends the wait for the relay, but cannot take a call back. By default, each request waits for 30 s. */
  readonly signal?: AbortSignal;
}

/** The options of a call that may change a grain. */
export interface CallOptions extends SendOptions {
  /** 1 to 200 characters; random by default. For 11 hours, a repetition with the id gets the first outcome, also a failure. */
  readonly id?: string;
}

/** The name and the roles of a key. */
export interface ClientInfo {
  /** The key's id. */
  readonly id: string;
  /** Such as `ada@bank`. */
  readonly name: string;
  readonly roles: readonly string[];
  /** True if a server acted for this name before a key got it. What it has set up in grains is still in force. */
  readonly isMovedFromServer: boolean;
}

/** What the replicas have recorded under a call id. */
export interface CallIdOutcome {
  readonly id: string;
  /** `NotRecorded` proves nothing: the call may still run, or its record may have expired. */
  readonly status: 'Done' | 'Failed' | 'NotRecorded';
  /** For how long after a call the replicas keep its id at least. */
  readonly retentionSeconds: number;
  /** What the method has returned; null for nothing. */
  readonly result: unknown;
  /** The message of the failure; null if the call has not failed. */
  readonly reason: string | null;
  /** True if the result and the reason are left out, because they are too large, or not for this asker. */
  readonly isAbridged: boolean;
}

/** Whose call is meant. By default it is the asker's own. */
export interface OutcomeOptions extends SendOptions {
  /** The name or the id of the key that has signed the call. The authority of its domain may ask for the status. */
  readonly client?: string;
  /** The user for whom that key has called. */
  readonly user?: string;
}

type CallRequest = Pick<Claims, 'read' | 'call'>;

/** The arguments by name, which may be left out if none is required, and the options. */
type CallParameters<Called extends Method, Options> =
  Record<string, never> extends Called['args']
    ? [args?: Called['args'], options?: Options]
    : [args: Called['args'], options?: Options];

type ReadOnlyName<Methods extends Grains[string]> = {
  [Name in keyof Methods & string]: true extends Methods[Name]['isReadOnly'] ? Name : never;
}[keyof Methods & string];

/** One grain. Its methods throw like {@link SigningClient.send}. All but `call` throw a `RelayError` if they could not sign. */
export interface Grain<Methods extends Grains[string] = Grains[string]> {
  /**
   * Signs a call, sends it, and verifies its outcome. While that is unknown for a passing cause, this signs the call
   * again with the same id, up to three times within a minute.
   * @param rest The arguments by name, such as `{ cents: 100n }`, and then the {@link CallOptions}.
   */
  call<Name extends keyof Methods & string>(
    method: Name,
    ...rest: CallParameters<Methods[Name], CallOptions>
  ): Promise<Proven<Methods[Name]['result']>>;
  /**
   * Calls a `[ReadOnly]` method. That spends no id, and the result is at least as new as this call.
   * @param rest The arguments by name, and then the {@link SendOptions}.
   */
  read<Name extends ReadOnlyName<Methods>>(
    method: Name,
    ...rest: CallParameters<Methods[Name], SendOptions>
  ): Promise<Proven<Methods[Name]['result']>>;
  /**
   * Only signs a call, so that its token can be stored before {@link SigningClient.send} sends it.
   * @param rest The arguments by name, and then the {@link CallOptions}.
   */
  sign<Name extends keyof Methods & string>(
    method: Name,
    ...rest: CallParameters<Methods[Name], CallOptions>
  ): Promise<string>;
  /** Reads the grain's fields, states and waiting work, if its class allows that. */
  state(options?: SendOptions): Promise<Proven<unknown>>;
  /**
   * Reads a page of the grain's history, if its class allows that. The receipt is a proof for others, unless a key of
   * hundreds of characters makes its call `isAbridged`.
   */
  history(query?: HistoryQuery, options?: SendOptions): Promise<Proven<HistoryPage>>;
}

/**
 * Calls grains as a user with a key of their own, through a relay that it does not trust.
 * @typeParam Api `GrainsOf<paths>`, to have the compiler check grains, methods, arguments and results.
 */
export class SigningClient<Api extends Grains = Grains> {
  readonly #options: Required<SigningClientOptions>;
  readonly #inFlight = new Semaphore(maxCallsInFlight);
  readonly #schemas = new Map<string, string>();
  readonly #readingSchema = new Semaphore(1);
  #relayId: string | undefined;

  /**
   * The file of a local cluster does not tell whether it has sealed values.
   * @internal
   */
  hasSealer = false;

  /**
   * @param options The cluster, the user's key and the relay.
   * @throws RangeError if the lifetime is out of range.
   */
  constructor({ lifetimeSeconds = defaultLifetimeSeconds, ...options }: SigningClientOptions) {
    if (!(lifetimeSeconds >= 1 && lifetimeSeconds <= maxLifetimeSeconds))
      throw new RangeError(`lifetimeSeconds must be from 1 to ${maxLifetimeSeconds}, not ${lifetimeSeconds}.`);
    this.#options = { ...options, lifetimeSeconds };
  }

  /** @internal */
  get options(): SigningClientOptions {
    return this.#options;
  }

  get #mayHaveSecrets(): boolean {
    const version = this.#options.cluster.newest.settings.get('option:FormatVersion');
    return this.hasSealer || Number(version) >= sealingFormatVersion;
  }

  /**
   * Throws unless the cluster has a grain type. It may be private, and the ledger would keep its keys and methods.
   * @internal
   */
  async requireGrain(grain: string, options: SendOptions): Promise<void> {
    if (this.#mayHaveSecrets && grain !== '' && !grain.startsWith('~')) await this.#schemaOf([grain, null], options);
  }

  /**
   * Reads what a call needs. The errors must not pass for the outcome of that call.
   * @internal
   */
  async readAhead(call: string, args: (string | null)[], options: SendOptions): Promise<unknown> {
    const { value } = await this.#read(builtIn(call, ...args), options).catch((cause: unknown) => {
      if (cause instanceof CallFailedError) throw new SealingError(`${cause.message} Nothing was sent.`, { cause });
      throw cause instanceof OutcomeUnknownError
        ? new RelayError(`${call} has failed. ${cause.message}`, { cause })
        : cause;
    });
    return value;
  }

  /**
   * Refers to a grain, without using the network.
   * @param grain The name of its type, such as `Account`.
   * @param key Its key as text, also if that is a number or a GUID.
   */
  grain<Name extends keyof Api & string>(grain: Name, key: string): Grain<Api[Name]>;
  grain(grain: string, key: unknown): Grain {
    if (typeof key !== 'string') throw new TypeError("A grain's key must be a string. Pass String(key).");
    const sign = (call: string, args: unknown = {}, options: CallOptions = {}) =>
      this.#sign({ read: false, call: { grain, key, call, args } }, options);
    return {
      sign,
      call: (call, args = {}, options) => this.#call({ grain, key, call, args }, options),
      read: (call, args = {}, options) => this.#read({ grain, key, call, args }, options),
      state: (options) => this.#read(builtIn('GetState', grain, key), options),
      // Silos of 1.0.0 omit call ids without the two flags. Replicas refuse an unknown field of the query.
      history: async (query = {}, options) => {
        refuseNulls({ query, ...query });
        const call = builtIn(readHistory, grain, key, { ...query, withCallIds: undefined }, true, true);
        return toPage(await this.#read(call, options));
      },
    };
  }

  /**
   * Reads the name and the roles that grains see for this key. It throws like {@link Grain.read}, also while the key
   * is not enrolled.
   */
  async whoAmI(options?: SendOptions): Promise<Proven<ClientInfo>> {
    const { value, receipt } = await this.#read(builtIn('WhoAmI'), options);
    const {
      id,
      name,
      roles,
      isMovedFromServer = false,
    } = value as Omit<ClientInfo, 'isMovedFromServer'> & Partial<ClientInfo>;
    return { value: { id, name, roles, isMovedFromServer }, receipt };
  }

  /**
   * Reads how the call with an id has ended. Unlike a repetition, this never runs the call. It throws like
   * {@link Grain.read}.
   * @param id The {@link CallOptions.id} of the call.
   */
  async outcome(id: string, { client, user, ...options }: OutcomeOptions = {}): Promise<Proven<CallIdOutcome>> {
    refuseNulls({ client, user });
    const { value, receipt } = await this.#read(builtIn('GetOutcome', id, client ?? null, user ?? null), options);
    return { value: { result: null, reason: null, ...(value as Partial<CallIdOutcome>) } as CallIdOutcome, receipt };
  }

  /**
   * Sends a signed call once, and verifies its outcome. A write runs at most once, however often its token is sent.
   * @param token From {@link Grain.sign} or an `OutcomeUnknownError`, at most 12 hours after its expiry.
   * @throws CallFailedError if a receipt proves that the call has failed.
   * @throws CallIdConflictError if a receipt proves that another call has its id.
   * @throws OutcomeUnknownError in every other case, also when the signal aborts or the token has expired.
   * @throws TypeError if the text is no token.
   */
  async send(token: string, options: SendOptions = {}): Promise<Proven<unknown>> {
    const { cluster, relay } = this.#options;
    const claims = readClaims(token);
    const { aud, jti } = claims;
    const knownEpoch = cluster.epoch;
    try {
      // A recovery may have lost the call, so the recovered cluster cannot say what became of it.
      if (aud !== cluster.id) throw new Error(`Only the cluster ${aud}, for which it was signed, can tell.`);
      const receipt = await this.#inFlight.run(() => relay.send(token, knownEpoch, signalOf(options)), options.signal);
      return await verifyOutcome(token, receipt, cluster, knownEpoch);
    } catch (cause) {
      if ([CallFailedError, CallIdConflictError, CallExpiredError].some((proven) => cause instanceof proven))
        throw cause;
      this.#relayId = undefined; // the relay may have a new key
      throw new OutcomeUnknownError(`${adviceFor(claims, cluster)} ${messageOf(cause)}`, jti, token, { cause });
    }
  }

  /** @internal */
  get id(): string {
    return this.#options.signer.id;
  }

  /**
   * Reads or writes chunks of a file, which is always safe to repeat. The result is not verified.
   * @internal
   */
  async transfer(operation: Bytes, options: SendOptions): Promise<Bytes> {
    const { relay } = this.#options;
    if (!relay.transfer) throw new TypeError("This relay carries no files. Implement its method 'transfer'.");
    const id = toHex(await sha256(operation));
    const attempt = async () => {
      try {
        const token = await this.#sign({ read: true, call: builtIn('Transfer') }, { ...options, id });
        return await (relay as Required<Relay>).transfer(concat(token, '\n', operation), signalOf(options));
      } catch (cause) {
        this.#relayId = undefined; // the relay may have a new key
        throw cause instanceof RelayError
          ? cause
          : new RelayError(`The relay did not answer. ${messageOf(cause)}`, { cause });
      }
    };
    return retry(() => this.#inFlight.run(attempt, options.signal), options.signal);
  }

  async #call(call: GrainCall, { id = newCallId(), ...options }: CallOptions = {}): Promise<Proven<unknown>> {
    const request = copyOf({ read: false, call });
    return retry(async () => {
      const token = await this.#sign(request, { ...options, id }).catch((cause: unknown) => {
        if (!(cause instanceof RelayError)) throw cause;
        throw new OutcomeUnknownError(`${repeat(id)} ${cause.message}`, id, undefined, { cause });
      });
      return this.send(token, options);
    }, options.signal).catch(async (failure: unknown) => {
      if (!(failure instanceof CallIdConflictError)) throw failure;
      // The receipt does not say how the first call has ended. The conflict is proven, with or without that detail.
      const [first] = await Promise.allSettled([this.outcome(id, options)]);
      throw first.status === 'fulfilled'
        ? new CallIdConflictError(id, failure.receipt, first.value.value.status)
        : failure;
    });
  }

  async #read(call: GrainCall, options: SendOptions = {}): Promise<Proven<unknown>> {
    // With an id of its own, no older receipt fits the read.
    return this.send(await this.#sign({ read: true, call }, { ...options, id: newCallId() }), options);
  }

  async #sign(request: CallRequest, { id = newCallId(), ...options }: CallOptions): Promise<string> {
    if (!(id.length >= 1 && id.length <= maxCallIdLength) || hasLoneSurrogate(id))
      throw new RangeError(`A call's id is a string of 1 to ${maxCallIdLength} characters.`);
    const { cluster, signer, lifetimeSeconds } = this.#options;
    const copy = copyOf(request);
    await this.requireGrain(grainOf(copy.call), options);
    if (this.#mayHaveSecrets) await this.#refusePlaintext(copy.call, options);
    const relay = (this.#relayId ??= await this.#fetchRelayId(options));
    const exp = Math.floor(Date.now() / 1000 + lifetimeSeconds);
    const token = await signer.createToken(
      JSON.stringify({ aud: cluster.id, relay, jti: id, exp, ...copy } satisfies Claims),
    );
    // The replicas would never give such a token an outcome.
    if (token.length > maxTokenLength)
      throw new RangeError(
        `A signed call may have ${maxTokenLength} bytes, not ${token.length}. Send less in one call.`,
      );
    return token;
  }

  /** A read enters the ledger, so the schema of a method is read once, and again only after it has refused a call. */
  async #refusePlaintext({ grain, call, args }: GrainCall, options: SendOptions): Promise<void> {
    if (grain === '' || Object.keys(args as object).length === 0) return;
    const method = `${grain}.${call}`;
    const schema = await this.#schemaOf([grain, call], options);
    try {
      refusePlaintext(schema, method, args);
    } catch (refusal) {
      this.#schemas.delete(method); // an upgrade may have added a member
      throw refusal;
    }
  }

  async #schemaOf(names: (string | null)[], options: SendOptions): Promise<string> {
    const name = names.join('.');
    const read = async () => {
      const schema = this.#schemas.get(name) ?? String(await this.readAhead('GetSchema', names, options));
      this.#schemas.set(name, schema);
      return schema;
    };
    return this.#schemas.get(name) ?? this.#readingSchema.run(read, options.signal);
  }

  async #fetchRelayId(options: SendOptions): Promise<string> {
    try {
      const id = await this.#options.relay.getId(signalOf(options));
      fromHex(id, idBytes, "A relay's id");
      return id;
    } catch (cause) {
      if (cause instanceof RelayError) throw cause;
      throw new RelayError(`The relay did not name its key. Check its address. ${messageOf(cause)}`, { cause });
    }
  }
}

/** The caller may reuse its arguments while the client waits. */
function copyOf(request: CallRequest): CallRequest {
  if (typeof request.call.args !== 'object' || request.call.args === null)
    throw new TypeError("Pass the arguments as an object with the parameters' names, such as { cents: 100 }.");
  return JSON.parse(toJson(request)) as CallRequest;
}

/** The replicas would take null for the default, such as the asker's own call, or a proof that reveals all parts. */
function refuseNulls(options: object): void {
  for (const [name, value] of Object.entries(options))
    if (value === null) throw new TypeError(`'${name}' is null. Pass a value, or leave it out.`);
}

const repeat = (id: string) => `Repeat it with the same id, ${id}, and never with a new one.`;

function adviceFor({ read, aud, exp, jti }: Claims, cluster: Cluster): string {
  if (read) return 'A read changes nothing, so you can make it again.';
  return aud === cluster.id && Date.now() / 1000 < exp + proofSeconds
    ? repeat(jti)
    : "This cluster can no longer tell whether the call has run. Look at the grain's history.";
}

const builtIn = (call: string, ...args: unknown[]): GrainCall => ({ grain: '', key: '', call, args });

/** The type of the grain whose key a call has; empty for none. */
const grainOf = ({ grain, call, args }: GrainCall) =>
  grain === '' && (call === 'GetState' || call === readHistory) ? String((args as unknown[])[0]) : grain;

const newCallId = () => base64url.encode(crypto.getRandomValues(new Uint8Array(idBytes)));

const signalOf = ({ signal }: SendOptions) => signal ?? AbortSignal.timeout(defaultTimeoutMilliseconds);

const messageOf = (error: unknown) => (error instanceof Error ? error.message : String(error));
