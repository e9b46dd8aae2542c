import { delay, orAbort } from '../../env/abortable.ts';
import type { Timer } from '../../env/ports.ts';
import { adminMethods } from '../../rpc/api/services.ts';
import type { TopicDescription } from '../../rpc/generated/varve/v1/admin.ts';
import { retryMs } from '../backoff.ts';
import type { ClientEnv } from '../client-env.ts';
import { closedError, errorOfMessage, VarveError } from '../errors.ts';
import type { BrokerChannels } from './broker-channels.ts';

/** The leader of a partition, as far as this client knows; -1 if there is none. */
export interface PartitionLeader {
  readonly leaderId: number;
  readonly leaderEpoch: number;
}

/** A topic, as far as this client knows it. */
export interface TopicMetadata {
  readonly name: string;
  readonly topicId: string;
  /** The same id as 16 bytes. */
  readonly topicIdBytes: Uint8Array;
  /** By index. */
  readonly partitions: readonly PartitionLeader[];
  /** Monotonic time in ms at which the cluster was asked for this: what changed later is not in it. */
  readonly askedMs: number;
}

export interface LoadOptions {
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
  /** A partition that the topic should have: waited for a few seconds if it lacks it. */
  readonly partition?: number;
}

export interface ClusterMetadataSettings {
  readonly requestTimeoutMs: number;
  /** A topic that is used is asked for again after this time, to learn of new partitions. */
  readonly maxAgeMs: number;
}

/** How long a topic or partition may be unknown before that is told: it may just have been made. */
export const UNKNOWN_TOPIC_PATIENCE_MS: number = 3000;
/**
 * After so many answers in a row, over so long, that all know less than the client, the client is
 * wrong: it has heard from a copy of the cluster, or the cluster was restored from a backup.
 */
const CONTRADICTIONS = { count: 5, ms: 5000 };
/** A broker that does not answer so soon is passed over: any other can answer as well. */
const ATTEMPT_TIMEOUT_MS = 5000;

/**
 * Which topics there are and who leads their partitions. It is asked for when a topic is first used,
 * and again when an answer of a broker shows that it is old; one call at a time.
 */
export class ClusterMetadata {
  readonly #settings: ClusterMetadataSettings;
  readonly #env: ClientEnv;
  readonly #channels: BrokerChannels;
  readonly #topics = new Map<string, TopicMetadata>();
  readonly #errors = new Map<string, VarveError>();
  readonly #listeners = new Set<() => void>();
  /** The answers in a row that were older than what is known of a topic. */
  readonly #older = new Map<string, { count: number; readonly sinceMs: number }>();
  readonly #wanted = new Set<string>();
  /** Nodes whose word on who leads does not count for the next call. */
  #doubted = new Set<number>();
  /** Of brokers, by the next call. */
  #passedOver = 0;
  #call: { readonly doubted: ReadonlySet<number>; readonly over: AbortController } | undefined;
  #refreshing: Promise<void> | undefined;
  #closed = false;

  constructor(settings: ClusterMetadataSettings, env: ClientEnv, channels: BrokerChannels) {
    this.#settings = settings;
    this.#env = env;
    this.#channels = channels;
  }

  topic(name: string): TopicMetadata | undefined {
    return this.#topics.get(name);
  }

  /** Why a topic is not known, or can no longer be found. */
  errorOf(name: string): VarveError | undefined {
    return this.#errors.get(name);
  }

  /** Calls `listener` after each answer, and after each call that failed. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /**
   * Asks for a topic again, soon, and never fails: who needs the topic looks again and waits.
   *
   * @param doubted a leader that may have been replaced: cut off from the other nodes it would not know of that
   */
  refresh(name: string, doubted?: number): Promise<void> {
    this.#wanted.add(name);
    if (doubted !== undefined) {
      this.#doubted.add(doubted);
      // The call that is under way may wait for just that broker.
      if (this.#call?.doubted.has(doubted) === false) this.#call.over.abort();
    }
    this.#refreshing ??= this.#run();
    return this.#refreshing;
  }

  /**
   * The topic as it is now: it is asked for in any case, since what is known of it may be older than
   * who begins to use it. Fails when the cluster says for a few seconds that there is none, and at
   * once with an error that does not pass.
   */
  async load(name: string, options: LoadOptions): Promise<TopicMetadata> {
    const { signal, partition = 0 } = options;
    const startMs = this.#env.clock.monotonicMs();
    for (let attempt = 0; ; attempt++) {
      signal?.throwIfAborted();
      if (this.#closed) throw closedError('client');
      await orAbort(this.refresh(name), signal);
      const waitedMs = this.#env.clock.monotonicMs() - startMs;
      const isLate = waitedMs >= options.timeoutMs;
      const error = this.#errors.get(name);
      const known = error === undefined ? this.#topics.get(name) : undefined;
      const isWhole = known !== undefined && partition < known.partitions.length;
      if (known !== undefined && (isWhole || isLate || waitedMs >= UNKNOWN_TOPIC_PATIENCE_MS)) {
        return known;
      }
      if (error !== undefined && isHopeless(error, waitedMs)) throw error;
      if (isLate) throw error ?? notLearned(name, options.timeoutMs);
      await delay(retryMs(attempt, this.#env.random), this.#env.timers, signal);
    }
  }

  /** A broker said who leads a partition now. False if that is no news or cannot be used. */
  learnLeader(name: string, partition: number, leader: PartitionLeader): boolean {
    const known = this.#topics.get(name);
    const before = known?.partitions[partition];
    if (known === undefined || before === undefined) return false;
    if (leader.leaderEpoch <= before.leaderEpoch) return false;
    if (this.#channels.channelOf(leader.leaderId) === undefined) return false;
    const partitions = known.partitions.with(partition, leader);
    this.#topics.set(name, { ...known, partitions });
    return true;
  }

  /** The next call passes over so many brokers, from the one on that has answered last. */
  passOver(count: number): void {
    this.#passedOver = count;
  }

  /** Keeps topics fresh that are in use; returns how to stop that. */
  keepFresh(names: () => Iterable<string>): () => void {
    const again = (): Timer => {
      const next = this.#env.timers.after(this.#settings.maxAgeMs, () => {
        // Whoever has answered last may be cut off from the other nodes, and never hear any news.
        this.passOver(this.#env.random.uint32());
        for (const name of names()) void this.refresh(name);
        timer = again();
      });
      // A client that is only kept open lets the process end.
      next.unref();
      return next;
    };
    let timer = again();
    return () => timer.cancel();
  }

  close(): void {
    this.#closed = true;
    this.#listeners.clear();
  }

  async #run(): Promise<void> {
    // A topic that is asked for while a call is under way goes into the next call: the answer of this one may be too old.
    while (this.#wanted.size > 0 && !this.#closed) await this.#ask();
    // At once: who wants something a moment later begins anew.
    this.#refreshing = undefined;
  }

  async #ask(): Promise<void> {
    // Callers that ask at the same time share a call.
    await Promise.resolve();
    const askedMs = this.#env.clock.monotonicMs();
    const names = [...this.#wanted];
    this.#wanted.clear();
    const doubted = this.#doubted;
    this.#doubted = new Set();
    const passedOver = this.#passedOver;
    this.#passedOver = 0;
    this.#call = { doubted, over: new AbortController() };
    const { signal } = this.#call.over;
    try {
      const asking = this.#channels.callAny(
        adminMethods.describeTopics,
        { names },
        {
          timeoutMs: this.#settings.requestTimeoutMs,
          attemptTimeoutMs: ATTEMPT_TIMEOUT_MS,
          ...{ doubted, passedOver, signal },
        },
      );
      const answer = await orAbort(asking, signal);
      this.#channels.learn(answer.brokers);
      for (const topic of answer.topics) this.#take(topic, askedMs);
    } catch (error) {
      if (signal.aborted) {
        for (const name of names) this.#wanted.add(name);
        for (const nodeId of doubted) this.#doubted.add(nodeId);
        return;
      }
      for (const name of names) this.#errors.set(name, asVarveError(error, name));
    }
    for (const listener of this.#listeners) listener();
  }

  #take(topic: TopicDescription, askedMs: number): void {
    const { name, topicId } = topic;
    if (topic.error !== undefined) {
      this.#topics.delete(name);
      this.#errors.set(name, describeError(topic));
      return;
    }
    this.#errors.delete(name);
    const before = this.#topics.get(name);
    const same =
      before?.topicId === topicId && !this.#isOverruled(before, topic, askedMs)
        ? before
        : undefined;
    // A broker that lags behind may know less than another has told us already.
    const told = topic.partitions.map(({ partition, leaderId, leaderEpoch }) => {
      const known = same?.partitions[partition];
      const isOlder = known !== undefined && leaderEpoch < known.leaderEpoch;
      return isOlder ? known : { leaderId, leaderEpoch };
    });
    // One and the same topic never has fewer partitions than before.
    const partitions = [...told, ...(same?.partitions.slice(told.length) ?? [])];
    const topicIdBytes = same?.topicIdBytes ?? new Uint8Array(Buffer.from(topicId, 'base64url'));
    this.#topics.set(name, { name, topicId, topicIdBytes, partitions, askedMs });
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

/** A partition in a map that holds topics by their names, too: none is named like this. */
export const partitionKey = (topic: string, partition: number): string => `${topic}/${partition}`;

/** Whether waiting longer is of no use. */
export function isHopeless(error: VarveError, waitedMs: number): boolean {
  if (error.code === 'UNKNOWN_TOPIC_OR_PARTITION') return waitedMs >= UNKNOWN_TOPIC_PATIENCE_MS;
  return !error.retriable;
}

function describeError(topic: TopicDescription): VarveError {
  const error = errorOfMessage(topic.error!, `topic ${topic.name}`);
  if (error.code !== 'UNKNOWN_TOPIC_OR_PARTITION') return error;
  return new VarveError(
    error.code,
    `topic ${JSON.stringify(topic.name)} does not exist in this cluster; create it, or check the name`,
    { retriable: true },
  );
}

function asVarveError(error: unknown, name: string): VarveError {
  if (VarveError.is(error)) return error;
  const text = error instanceof Error ? error.message : String(error);
  return new VarveError('UNKNOWN_SERVER_ERROR', `topic ${name}: ${text}`, { cause: error });
}

function notLearned(name: string, timeoutMs: number): VarveError {
  return new VarveError(
    'REQUEST_TIMED_OUT',
    `nothing was learned of topic ${name} within ${timeoutMs} ms`,
    { retriable: true },
  );
}
