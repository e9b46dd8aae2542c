import { replicationFactorOf } from '../../../base/model/replication-factor.ts';
import { COMPRESSION_TYPE, showsCompression } from '../../../base/model/topic-compression.ts';
import { copyMethods } from '../../../base/rpc/api/services.ts';
import type {
  FillStoreRequest,
  FillStoreResponse,
  FindStoreEndResponse,
  ReadStoreResponse,
  StorePartition,
} from '../../../base/rpc/generated/varve/v1/copy.ts';
import type { Method } from '../../../base/rpc/method.ts';
import type { Client } from '../../../client/api/client.ts';
import { partsOf } from '../../../client/client.ts';
import { VarveError } from '../../../client/errors.ts';
import type { KeyClient } from '../../../client/keys/key-client.ts';
import { Retry } from '../../../client/retry.ts';

/** How long a call waits for a partition that cannot serve it. A failover takes a few seconds. */
const MAX_WAIT_MS = 60_000;
/** After so long the operator hears what the command waits for. */
const SILENCE_MS = 5_000;
const ATTEMPT_MS = 15_000;
/** The command's clock may be ahead of the brokers' clocks. */
const CLOCK_MARGIN_MS = 3_600_000;
const BETWEEN_ATTEMPTS = { firstMs: 50, maxMs: 1_000 };

export interface StoreDeps {
  readonly client: Client;
  readonly signal: AbortSignal;
  warn(text: string): void;
}

export type Configs = Readonly<Record<string, string>>;

export const refused = (message: string): VarveError => new VarveError('POLICY_VIOLATION', message);

/** The topic of this name with its own settings; undefined if there is none. */
export async function findTopic(deps: StoreDeps, name: string): Promise<Store | undefined> {
  const { client, signal } = deps;
  const [topic] = await client.admin().describeTopics([name], { signal });
  const [settings] = topic!.error ? [] : await client.admin().describeConfigs([name], { signal });
  const error = topic!.error ?? settings!.error;
  if (error?.code === 'UNKNOWN_TOPIC_OR_PARTITION') return undefined;
  if (error !== undefined) throw error;
  // On a copy, a `compression.type` that has no effect here would get one.
  const inert = showsCompression(settings!.entries) ? undefined : COMPRESSION_TYPE;
  const own = settings!.entries.filter((each) => each.source === 'topic' && each.name !== inert);
  const numberOf = (setting: string): number =>
    Number(settings!.entries.find((entry) => entry.name === setting)!.value);
  return new Store(deps, {
    name,
    topicId: topic!.topicId,
    partitionCount: topic!.partitions.length,
    replicationFactor: replicationFactorOf(topic!.partitions[0]!),
    configs: Object.fromEntries(own.map((entry) => [entry.name, entry.value])),
    maxAppendBytes: numberOf('max.message.bytes'),
    minCompactionLagMs: numberOf('min.compaction.lag.ms'),
  });
}

/** The event store of this name. */
export async function openStore(deps: StoreDeps, name: string): Promise<Store> {
  // A broker that lags may not know a new topic yet.
  for (const retry = new Retry(partsOf(deps.client).keys.deps.env, deps); ; await retry.pause()) {
    const store = await findTopic(deps, name);
    if (store?.topic.configs['key.index'] === 'events') return store;
    if (store !== undefined)
      throw refused(`topic ${name} is not an event store (key.index=events)`);
    if (retry.staysUnknown(true))
      throw new VarveError('UNKNOWN_TOPIC_OR_PARTITION', `there is no event store ${name}`);
  }
}

export interface StoreTopic {
  readonly name: string;
  readonly topicId: string;
  readonly partitionCount: number;
  readonly replicationFactor: number;
  /** The topic's own settings, as they were when it was opened. */
  readonly configs: Configs;
  readonly maxAppendBytes: number;
  readonly minCompactionLagMs: number;
}

/** Calls the leaders of one event store, and outlasts their changes. */
export class Store {
  readonly topic: StoreTopic;
  readonly #deps: StoreDeps;
  readonly #client: KeyClient['deps'];
  readonly #told = new Set<string>();

  constructor(deps: StoreDeps, topic: StoreTopic) {
    this.topic = topic;
    this.#deps = deps;
    this.#client = partsOf(deps.client).keys.deps;
  }

  /** The store has forgotten the ids of erased appends from before this time. */
  get idsFromMs(): number {
    return this.#client.env.clock.wallMs() - this.topic.minCompactionLagMs - CLOCK_MARGIN_MS;
  }

  /** By partition. Afterwards each leader knows the settings that were changed before. */
  ends(): Promise<FindStoreEndResponse[]> {
    return Promise.all(
      Array.from({ length: this.topic.partitionCount }, (_, partition) =>
        this.#call(copyMethods.findStoreEnd, { place: this.#placeOf(partition) }),
      ),
    );
  }

  /** Reads up to an end that is committed. It asks for each piece while the last one is worked on. */
  async *read(partition: number, from: number, end: number): AsyncGenerator<ReadStoreResponse> {
    const place = this.#placeOf(partition);
    const ask = (fromOffset: number): Promise<ReadStoreResponse> | undefined => {
      if (fromOffset >= end) return undefined;
      const hasMoved = ({ nextOffset }: ReadStoreResponse): boolean => nextOffset > fromOffset;
      const response = this.#call(copyMethods.readStore, { place, fromOffset }, hasMoved);
      // The reader may have stopped before this response.
      response.catch(() => {});
      return response;
    };
    for (let next = ask(from); next !== undefined;) {
      const piece: ReadStoreResponse = await next;
      next = ask(piece.nextOffset);
      yield piece;
    }
  }

  fill(partition: number, request: Omit<FillStoreRequest, 'place'>): Promise<FillStoreResponse> {
    return this.#call(
      copyMethods.fillStore,
      { ...request, place: this.#placeOf(partition) },
      ({ endOffset }) => endOffset >= request.endOffset,
    );
  }

  async alter(changes: { readonly set?: Configs; readonly unset?: string[] }): Promise<void> {
    const { client, signal } = this.#deps;
    const topics = [{ name: this.topic.name, ...changes }];
    await client.admin().alterConfigs(topics, { signal, timeoutMs: MAX_WAIT_MS });
  }

  #placeOf(partition: number): StorePartition {
    return { topic: this.topic.name, topicId: this.topic.topicId, partition };
  }

  /** @param isCurrent false for a response of a leader that lags, or was deposed without knowing */
  async #call<Request extends { readonly place?: StorePartition | undefined }, Response>(
    method: Method<Request, Response>,
    request: Request,
    isCurrent: (response: Response) => boolean = () => true,
  ): Promise<Response> {
    const { env, metadata, channels } = this.#client;
    const { signal } = this.#deps;
    const { topic, partition } = request.place!;
    if (metadata.topic(topic) === undefined) await metadata.refresh(topic);
    for (const retry = new Retry(env, { signal }, BETWEEN_ATTEMPTS); ; await retry.pause()) {
      const leaderId = metadata.topic(topic)?.partitions[partition]?.leaderId ?? -1;
      try {
        if (channels.channelOf(leaderId) === undefined)
          throw metadata.errorOf(topic) ?? passing(`${topic}-${partition} has no leader`);
        const limits = { timeoutMs: ATTEMPT_MS, signal };
        const response = await channels.callNode(leaderId, method, request, limits);
        if (isCurrent(response)) return response;
        throw passing(`the leader of ${topic}-${partition} lacks records that were committed`);
      } catch (error) {
        if (!VarveError.is(error) || !error.retriable || retry.waitedMs >= MAX_WAIT_MS) throw error;
        if (retry.waitedMs >= SILENCE_MS && !this.#told.has(error.message)) {
          this.#told.add(error.message);
          this.#deps.warn(`${error.message}; the command tries again for up to a minute`);
        }
      }
      await metadata.refresh(topic, leaderId < 0 ? undefined : leaderId);
    }
  }
}

const passing = (message: string): VarveError =>
  new VarveError('LEADER_NOT_AVAILABLE', message, { retriable: true });
