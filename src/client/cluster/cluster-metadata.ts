import { orAbort } from '../../base/env/abortable.ts';
import type { TopicPartition } from '../../base/model/ids.ts';
import { adminMethods } from '../../base/rpc/api/services.ts';
import type { TopicDescription, TopicGrowth } from '../../base/rpc/generated/varve/v1/admin.ts';
import type { ClientEnv } from '../client-env.ts';
import { asVarveError, closedError, errorOfMessage, VarveError } from '../errors.ts';
import { every } from '../every.ts';
import { Retry } from '../retry.ts';
import { ATTEMPT_TIMEOUT_MS, type BrokerChannels } from './broker-channels.ts';

/** The leader of a partition, as far as this client knows; -1 if there is none. */
export interface PartitionLeader {
  readonly leaderId: number;
  readonly leaderEpoch: number;
}

const NO_LEADER: PartitionLeader = { leaderId: -1, leaderEpoch: -1 };

/** A topic, as far as this client knows it. */
export interface TopicMetadata {
  readonly name: string;
  readonly topicId: string;
  /** The topic id as 16 bytes. */
  readonly topicIdBytes: Uint8Array;
  /** The setting `key.index`. */
  readonly keyIndex: string;
  /** Undefined if producers choose. */
  readonly compressionType: string | undefined;
  /** Undefined if the node does not tell it. */
  readonly maxBatchBytes?: number | undefined;
  readonly movedTo?: string | undefined;
  readonly copyOf?: string | undefined;
  /** The oldest first. */
  readonly growths?: readonly TopicGrowth[] | undefined;
  /** By index. */
  readonly partitions: readonly PartitionLeader[];
  /** Monotonic time in ms of the request. Later changes may be missing. */
  readonly askedMs: number;
}

export interface LoadOptions {
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
  /** A partition that the topic should have. If it is missing, `load` waits a few seconds. */
  readonly partition?: number;
  /** The id that the topic should have. If it has another, `load` waits as for a partition. */
  readonly topicId?: string;
}

export interface ClusterMetadataSettings {
  readonly requestTimeoutMs: number;
  /** A topic that is used is asked for again after this time, to learn of new partitions. */
  readonly maxAgeMs: number;
}

/**
 * If this many responses in a row, over this long, are older than the cache, the cache is wrong: it
 * came from a copy of the cluster, or the cluster was restored from a backup.
 */
const CONTRADICTIONS = { count: 5, ms: 5000 };
/**
 * A final refusal stands for this long. Then the client asks again, as the right may have been
 * granted.
 */
export const REFUSAL_MS = 1000;
/** A change is followed by several refreshes, as the broker that answers may lag. */
const WATCH = { intervalMs: 1_000, refreshes: 3 };

/**
 * Caches topics and their leaders. A topic is fetched on first use, and again when a broker's
 * response shows that the cache is stale. One call runs at a time.
 */
export class ClusterMetadata {
  readonly #settings: ClusterMetadataSettings;
  readonly #env: ClientEnv;
  readonly #channels: BrokerChannels;
  readonly #topics = new Map<string, TopicMetadata>();
  readonly #errors = new Map<string, VarveError>();
  /** When the request was answered that brought each of these errors. */
  readonly #errorTimes = new WeakMap<VarveError, number>();
  readonly #listeners = new Set<() => void>();
  /** By topic: consecutive responses that were older than the cache. */
  readonly #older = new Map<string, { count: number; readonly sinceMs: number }>();
  readonly #wanted = new Set<string>();
  /** The brokers that were suspected since the last call ended. Each restarts a call only once. */
  readonly #suspects = new Set<number>();
  #rotatesNext = false;
  #call: AbortController | undefined;
  /** Resolves after the call that asks for the wanted topics. */
  #next: PromiseWithResolvers<void> | undefined;
  #isRunning = false;
  #closed = false;

  constructor(settings: ClusterMetadataSettings, env: ClientEnv, channels: BrokerChannels) {
    this.#settings = settings;
    this.#env = env;
    this.#channels = channels;
  }

  topic(name: string): TopicMetadata | undefined {
    return this.#topics.get(name);
  }

  leaderOf({ topic, partition }: TopicPartition): PartitionLeader {
    return this.#topics.get(topic)?.partitions[partition] ?? NO_LEADER;
  }

  /** Whether another broker than `from` is known to lead the partition. */
  hasMoved(place: TopicPartition, from: number): boolean {
    const { leaderId } = this.leaderOf(place);
    return leaderId >= 0 && leaderId !== from;
  }

  /** The topic, unless it is due for a refresh. */
  freshTopic(name: string): TopicMetadata | undefined {
    const known = this.#topics.get(name);
    const oldestMs = this.#env.clock.monotonicMs() - this.#settings.maxAgeMs;
    return known !== undefined && known.askedMs > oldestMs ? known : undefined;
  }

  /** Why a topic is not known, or can no longer be found. */
  errorOf(name: string): VarveError | undefined {
    const error = this.#errors.get(name);
    if (error === undefined || error.retriable) return error;
    return this.#env.clock.monotonicMs() - this.#errorTimes.get(error)! < REFUSAL_MS
      ? error
      : undefined;
  }

  /** Calls `listener` after each response, and after each call that failed. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /**
   * Refreshes a topic soon. Never rejects: the caller checks the cache again afterwards.
   *
   * @param suspect a leader that may have been replaced without knowing, if it is cut off from the
   *   other nodes
   */
  refresh(name: string, suspect?: number): Promise<void> {
    this.#wanted.add(name);
    if (suspect !== undefined) {
      this.#channels.health.suspect(suspect);
      // The running call may be waiting for that very broker.
      if (!this.#suspects.has(suspect)) this.#call?.abort();
      this.#suspects.add(suspect);
    }
    this.#next ??= Promise.withResolvers();
    const { promise } = this.#next;
    if (!this.#isRunning) void this.#run();
    return promise;
  }

  /** `refresh` for the topics of these partitions. */
  async refreshAll(places: readonly TopicPartition[], suspect?: number): Promise<void> {
    const names = new Set(places.map(({ topic }) => topic));
    await Promise.all(Array.from(names, (name) => this.refresh(name, suspect)));
  }

  /**
   * Always fetches the topic, since the cache may be older than the caller expects. Fails if the
   * topic stays unknown for a few seconds, and at once on an error that is not retriable.
   */
  async load(name: string, options: LoadOptions): Promise<TopicMetadata> {
    const { signal, partition = 0, topicId } = options;
    for (const retry = new Retry(this.#env, options); ; await retry.pause()) {
      signal?.throwIfAborted();
      if (this.#closed) throw closedError('client');
      await orAbort(this.refresh(name), signal);
      const isLate = retry.waitedMs >= options.timeoutMs;
      const error = this.#errors.get(name);
      const known = error === undefined ? this.#topics.get(name) : undefined;
      const isWhole = known !== undefined && hasPartition(known, partition, topicId);
      const isFinal = retry.staysUnknown(known === undefined ? isUnknownTopic(error) : !isWhole);
      if (known !== undefined && (isWhole || isLate || isFinal)) return known;
      if (error !== undefined && (isFinal || !error.retriable)) throw error;
      if (isLate) throw error ?? notLearned(name, options.timeoutMs);
      if (known !== undefined) this.rotateBroker();
    }
  }

  /** Stores a leader that a broker has named. False if it is known already or unusable. */
  learnLeader(name: string, partition: number, leader: PartitionLeader): boolean {
    const known = this.#topics.get(name);
    const before = known?.partitions[partition];
    if (known === undefined || before === undefined) return false;
    // Any other new epoch may be that of a growth, which readers must learn with it.
    if (leader.leaderEpoch !== before.leaderEpoch + 1 || leader.leaderId === before.leaderId)
      return false;
    if (this.#channels.channelOf(leader.leaderId) === undefined) return false;
    const partitions = known.partitions.with(partition, leader);
    this.#topics.set(name, { ...known, partitions });
    return true;
  }

  /** Sends the next call to another broker: the last one may be cut off, and stay stale. */
  rotateBroker(): void {
    this.#rotatesNext = true;
  }

  /** Refreshes the topics in use periodically. Returns a function that stops it. */
  keepFresh(names: () => Iterable<string>): () => void {
    // Each response wakes all readers, so their topics share a call.
    return every(this.#env.timers, this.#settings.maxAgeMs, () => {
      this.rotateBroker();
      for (const name of names()) void this.refresh(name);
    });
  }

  /**
   * Refreshes the topics within a second of any change of the cluster's metadata. Returns a
   * function that stops it.
   */
  watch(names: () => readonly string[]): () => void {
    let seen: unknown;
    let due = 0;
    return every(this.#env.timers, WATCH.intervalMs, () => {
      const wanted = names();
      if (wanted.length === 0) return;
      const version = this.#channels.metadataVersion();
      if (version === undefined || version !== seen) due = WATCH.refreshes;
      seen = version;
      if (due-- > 0) for (const name of wanted) void this.refresh(name);
    });
  }

  close(): void {
    this.#closed = true;
    this.#listeners.clear();
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    // A topic that is asked for while a call is under way goes into the next call: the response of
    // this one may be too old.
    while (this.#next !== undefined) {
      // Callers that ask at the same time share a call.
      await Promise.resolve();
      const asked = this.#next;
      this.#next = undefined;
      const again = this.#closed ? [] : await this.#ask();
      void Promise.all(again.map((name) => this.refresh(name))).then(() => asked.resolve());
    }
    this.#isRunning = false;
  }

  /** Returns the topics to ask for again, if the call was aborted. */
  async #ask(): Promise<readonly string[]> {
    const askedMs = this.#env.clock.monotonicMs();
    const names = [...this.#wanted];
    this.#wanted.clear();
    const rotate = this.#rotatesNext;
    this.#rotatesNext = false;
    this.#call = new AbortController();
    const { signal } = this.#call;
    try {
      const asking = this.#channels.callAny(
        adminMethods.describeTopics,
        { names },
        {
          timeoutMs: this.#settings.requestTimeoutMs,
          attemptTimeoutMs: ATTEMPT_TIMEOUT_MS,
          rotate,
          signal,
        },
      );
      const response = await orAbort(asking, signal);
      this.#channels.learn(response.brokers);
      for (const topic of response.topics) this.#take(topic, askedMs);
    } catch (error) {
      if (signal.aborted) return names;
      for (const name of names) this.#failed(name, asVarveError(error, `topic ${name}`));
    }
    this.#suspects.clear();
    for (const listener of this.#listeners) listener();
    return [];
  }

  #failed(name: string, error: VarveError): void {
    this.#errors.set(name, error);
    this.#errorTimes.set(error, this.#env.clock.monotonicMs());
  }

  #take(topic: TopicDescription, askedMs: number): void {
    const { name, topicId, keyIndex = 'none', compressionType, maxBatchBytes } = topic;
    if (topic.error !== undefined) {
      this.#topics.delete(name);
      this.#failed(name, describeError(topic));
      return;
    }
    this.#errors.delete(name);
    const before = this.#topics.get(name);
    const same =
      before?.topicId === topicId && !this.#isOverruled(before, topic, askedMs)
        ? before
        : undefined;
    // A lagging broker may report older leaders than the cache has.
    const told = topic.partitions.map(({ partition, leaderId, leaderEpoch }) => {
      const known = same?.partitions[partition];
      const isOlder = known !== undefined && leaderEpoch < known.leaderEpoch;
      return isOlder ? known : { leaderId, leaderEpoch };
    });
    // One and the same topic never has fewer partitions than before.
    const partitions = [...told, ...(same?.partitions.slice(told.length) ?? [])];
    const topicIdBytes = same?.topicIdBytes ?? new Uint8Array(Buffer.from(topicId, 'base64url'));
    this.#topics.set(name, {
      name,
      topicId,
      topicIdBytes,
      keyIndex,
      compressionType,
      maxBatchBytes,
      movedTo: topic.movedTo,
      copyOf: topic.copyOf,
      growths: told.length < partitions.length ? same!.growths : topic.growths,
      partitions,
      askedMs,
    });
  }

  #isOverruled(
    known: TopicMetadata,
    { name, partitions }: TopicDescription,
    askedMs: number,
  ): boolean {
    const isOlder = known.partitions.some(
      ({ leaderEpoch }, at) => (partitions[at]?.leaderEpoch ?? -1) < leaderEpoch,
    );
    const older = this.#older.get(name) ?? { count: 0, sinceMs: askedMs };
    const isOverruled =
      isOlder &&
      ++older.count >= CONTRADICTIONS.count &&
      askedMs - older.sinceMs >= CONTRADICTIONS.ms;
    if (isOlder && !isOverruled) this.#older.set(name, older);
    else this.#older.delete(name);
    return isOverruled;
  }
}

/** The key of a partition in a map that also has topic names as keys. It is not a valid name. */
export const partitionKey = (topic: string, partition: number): string => `${topic}/${partition}`;

export const isUnknownTopic = (error: VarveError | undefined): boolean =>
  error?.code === 'UNKNOWN_TOPIC_OR_PARTITION';

function describeError(topic: TopicDescription): VarveError {
  const error = errorOfMessage(topic.error!, `topic ${topic.name}`);
  if (error.code !== 'UNKNOWN_TOPIC_OR_PARTITION') return error;
  return new VarveError(
    error.code,
    `topic ${JSON.stringify(topic.name)} does not exist in this cluster; create it, or check the name. "varve topic undelete" brings a deleted one back`,
    { retriable: true },
  );
}

function notLearned(name: string, timeoutMs: number): VarveError {
  return new VarveError(
    'REQUEST_TIMED_OUT',
    `nothing was learned of topic ${name} within ${timeoutMs} ms`,
    { retriable: true },
  );
}

export const hasPartition = (
  topic: TopicMetadata,
  partition: number,
  topicId: string = topic.topicId,
): boolean => topic.topicId === topicId && partition < topic.partitions.length;
