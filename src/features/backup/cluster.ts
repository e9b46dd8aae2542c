import { NEWEST_LEVEL } from '../../base/model/features.ts';
import { backupMethods } from '../../base/rpc/api/services.ts';
import type { Method } from '../../base/rpc/method.ts';
import { orNothing } from '../../client/admin/briefly.ts';
import type { CallOptions } from '../../client/api/calls.ts';
import type { Client } from '../../client/api/client.ts';
import { channelsOf } from '../../client/client.ts';
import type { BrokerChannels } from '../../client/cluster/broker-channels.ts';
import { VarveError } from '../../client/errors.ts';
import { Retry } from '../../client/retry.ts';
import { emptyImage, type MetadataImage, replayAll } from '../../core/metadata/image.ts';
import { decodeMetadataRecord } from '../../core/metadata/metadata-record-codec.ts';
import { BackupError } from './errors.ts';
import type { BackupEnv } from './transfer.ts';

/** How long a command waits for a cluster that cannot serve it. A failover takes a few seconds. */
const MAX_WAIT_MS = 60_000;
/** After so long the operator hears what it waits for. */
const SILENCE_MS = 5_000;
const CALL_MS = 30_000;
const BETWEEN_ATTEMPTS = { firstMs: 50, maxMs: 5_000 };

/** The cluster has changed under the work, which must be done again. */
export class StaleError extends BackupError {
  override readonly name = 'StaleError';
}

export const isPassing = (error: unknown): boolean =>
  error instanceof StaleError || (VarveError.is(error) && error.retriable);

export interface Snapshot {
  readonly image: MetadataImage;
  readonly accessMode: string;
  /** Where its backups have gone. */
  readonly destinations: readonly string[];
  readonly topicDefaults: Readonly<Record<string, string>>;
}

/** The cluster that is copied or filled. */
export class Cluster {
  readonly client: Client;
  readonly channels: BrokerChannels;
  readonly env: BackupEnv;
  readonly signal: AbortSignal | undefined;
  readonly #warn: (text: string) => void;
  readonly #told = new Set<string>();
  #snapshot: Promise<Snapshot> | undefined;

  constructor(
    client: Client,
    env: BackupEnv,
    signal: AbortSignal | undefined,
    warn: (text: string) => void,
  ) {
    this.#warn = warn;
    this.client = client;
    this.channels = channelsOf(client);
    this.env = env;
    this.signal = signal;
  }

  /** For calls of the client's `admin`. */
  get limits(): CallOptions {
    return this.signal ? { signal: this.signal } : {};
  }

  /** All metadata that were committed before the call. */
  snapshot(): Promise<Snapshot> {
    this.#snapshot = this.#dump();
    return this.#snapshot;
  }

  callAny<Request, Response>(
    method: Method<Request, Response>,
    request: Request,
  ): Promise<Response> {
    const limits = { timeoutMs: CALL_MS, attemptTimeoutMs: CALL_MS / 3, signal: this.signal };
    return this.channels.callAny(method, request, limits);
  }

  /** Calls one broker, once. */
  async call<Request, Response>(
    nodeId: number,
    method: Method<Request, Response>,
    request: Request,
    timeoutMs: number = CALL_MS,
  ): Promise<Response> {
    if (this.channels.channelOf(nodeId) === undefined)
      throw new StaleError(`broker ${nodeId} is out of service`);
    return await this.channels.callNode(nodeId, method, request, {
      timeoutMs,
      signal: this.signal,
    });
  }

  /**
   * Like `retry`, with metadata that are fetched anew after a failure. Calls that fail together
   * share them.
   */
  withImage<T>(attempt: (image: MetadataImage) => Promise<T>): Promise<T> {
    let failed: Promise<Snapshot> | undefined;
    return this.retry(async () => {
      failed = failed === this.#snapshot ? this.snapshot() : this.#snapshot!;
      return await attempt((await failed).image);
    });
  }

  /** Repeats an attempt while its failures may pass. */
  async retry<T>(attempt: () => Promise<T>): Promise<T> {
    const retry = new Retry(this.env, { signal: this.signal }, BETWEEN_ATTEMPTS);
    for (; ; await retry.pause()) {
      try {
        return await attempt();
      } catch (error) {
        const { waitedMs } = retry;
        if (!isPassing(error) || waitedMs >= MAX_WAIT_MS) throw error;
        if (waitedMs >= SILENCE_MS)
          this.warnOnce(`${(error as Error).message}; the command tries again for up to a minute`);
      }
    }
  }

  warnOnce(text: string): void {
    if (!this.#told.has(text)) this.#warn(text);
    this.#told.add(text);
  }

  async #dump(): Promise<Snapshot> {
    const response = await this.callAny(backupMethods.dumpMetadata, {
      maxLevel: NEWEST_LEVEL,
    }).catch((error) => this.#explain(error));
    const { brokers, records, position, accessMode, topicDefaults, destinations } = response;
    this.channels.learn(brokers);
    const image = replayAll(emptyImage, records.map(decodeMetadataRecord), position - 1);
    return { image, accessMode, topicDefaults, destinations };
  }

  /** Without a controller the broker waits for one, and seems not to answer. */
  async #explain(error: unknown): Promise<never> {
    if (!isPassing(error)) throw error;
    const cluster = await orNothing(this.client.admin().describeCluster({ timeoutMs: SILENCE_MS }));
    if (cluster === undefined || cluster.controllerId >= 0) throw error;
    throw new StaleError('there is no controller (varve quorum describe)');
  }
}
