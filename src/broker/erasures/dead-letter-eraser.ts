import type { Clock, Timer, Timers } from '../../env/ports.ts';
import type { Log } from '../../log/log.ts';
import type { LogDirectory } from '../../log/log-directory.ts';
import { type TopicLogConfig, topicLogConfig } from '../../log/topic-config.ts';
import { isEventStore, type MetadataImage, type TopicImage } from '../../metadata/image.ts';
import { hasDeadLetters } from '../../metadata/queues.ts';
import { ApiError, Errors } from '../../model/errors.ts';
import { type NodeId, partitionName, type TopicId } from '../../model/ids.ts';
import { storesByName } from '../../queue/origin.ts';
import type { ReplicaManager } from '../../replication/replica-manager.ts';
import type { CheckErasedRequest } from '../../rpc/generated/varve/internal/v1/erasure.ts';
import type { Background } from '../../telemetry/background.ts';
import type { Logger } from '../../telemetry/logger.ts';
import type { Answers, Dependant } from '../dependants/dependant.ts';
import { ErasedLetters } from './erased-letters.ts';
import type { Erasures } from './erasures.ts';

const LONGEST_PERIOD_MS = 12 * 3_600_000;
/** A pass that has failed is repeated ever more rarely, but at least this often. */
const LONGEST_RETRY_MS = 300_000;
const WARN_AFTER_MS = 60_000;

interface Pass {
  /** As they were when it began. */
  readonly topics: MetadataImage['topics'];
  readonly search: ErasedLetters;
}

/** A success has its time by the wall clock, and a failure by the monotonic one. */
type Attempt =
  | { readonly beganMs: number }
  | { readonly failingSinceMs: number; readonly retryMs: number };

export interface DeadLetterEraserParts {
  readonly nodeId: NodeId;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly background: Background;
  readonly topicDefaults: TopicLogConfig;
  readonly logs: Pick<LogDirectory, 'liveLogs' | 'cleaner'>;
  readonly replicas: Pick<ReplicaManager, 'image'>;
  readonly erasures: Erasures;
}

/**
 * Removes erased events from this broker's replicas of dead letters and redriven jobs. A pass reads
 * a whole log, and asks the stores about its records. So nothing is stored about the work that is
 * due, and a broker that was down catches up with its first pass.
 */
export class DeadLetterEraser implements Dependant {
  readonly answers: Answers = {
    created: 'A dead letter names the id of its topic, so a new store erases none of an old one.',
    deleted: (topic) => this.#hasten(topic),
    undeleted: 'A deleted store has answered all the while.',
    beforePurge: (topic) => this.#whyNeeded(topic),
    purged: 'Dead letters stay, as they may be the only copy of unfinished work.',
    restored: (topic) => this.#hasten(topic),
    partitionsAdded: 'A dead letter names the partition of its event.',
    retention: 'Dead letters are copies, and need no record.',
    erasure: 'The next pass finds the marker.',
    compaction: 'A store keeps the newest marker of each key for good.',
    revocation: 'Brokers write and erase dead letters on their own authority.',
    fullDisk: 'A pass takes space as compaction does.',
  };
  readonly #parts: DeadLetterEraserParts;
  readonly #stopping = new AbortController();
  /** The last pass that has read and rewritten all of a log. */
  readonly #passes = new WeakMap<Log, Pass>();
  #attempts = new WeakMap<Log, Attempt>();
  #timer: Timer | undefined;
  #isChecking = false;

  constructor(parts: DeadLetterEraserParts) {
    this.#parts = parts;
  }

  follow(): void {
    if (this.#timer !== undefined || this.#stopping.signal.aborted) return;
    const { timers, logs } = this.#parts;
    this.#timer = timers.after(logs.cleaner.backoffMs, () => {
      this.#timer = undefined;
      this.follow();
      this.#beginCheck();
    });
    this.#timer.unref();
  }

  stop(): void {
    this.#stopping.abort();
    this.#timer?.cancel();
    this.#parts.erasures.peers.close();
  }

  /** @throws ApiError unless each log has had a pass that the store has answered since its deletion */
  checkErased({ topicId, deletedAtMs }: CheckErasedRequest): void {
    const left = this.#logs().find((log) => {
      const pass = this.#passes.get(log);
      const store = pass?.topics.get(topicId as TopicId);
      if (store?.deletion?.deletedAtMs !== deletedAtMs) return true;
      return !store.formerNames!.every((name) => pass!.search.hasHeardFrom(name));
    });
    if (left === undefined) return;
    this.#beginCheck();
    throw new ApiError(
      Errors.REQUEST_TIMED_OUT,
      `${partitionName(left.topicPartition)} is not done`,
    );
  }

  #hasten(topic: TopicImage): void {
    if (isEventStore(topic) || hasDeadLetters(topic)) this.#attempts = new WeakMap();
  }

  #logs(): Log[] {
    const { logs, replicas } = this.#parts;
    return [...logs.liveLogs()].filter(
      (log) =>
        log.config.hasDeadLetters &&
        log.logEndOffset > 0 &&
        !replicas.image.topics.get(log.topicId)?.restore?.isRunning,
    );
  }

  #beginCheck(): void {
    if (this.#isChecking) return;
    this.#isChecking = true;
    const checked = this.#check().finally(() => {
      this.#isChecking = false;
    });
    this.#parts.background('erase dead letters', checked);
  }

  async #check(): Promise<void> {
    let periodMs: number | undefined;
    for (const log of this.#logs()) {
      periodMs ??= this.#periodMs();
      if (this.#isDue(this.#attempts.get(log), periodMs)) await this.#pass(log);
    }
  }

  #isDue(last: Attempt | undefined, periodMs: number): boolean {
    const { clock } = this.#parts;
    if (last === undefined) return true;
    if ('retryMs' in last) return clock.monotonicMs() >= last.retryMs;
    // The clock may have jumped back.
    return Math.abs(clock.wallMs() - last.beganMs) >= periodMs;
  }

  /** Half the shortest time within which a store promises to erase. */
  #periodMs(): number {
    const { replicas, topicDefaults } = this.#parts;
    return [...storesByName(replicas.image).values()].flat().reduce((ms, { configs }) => {
      const config = topicLogConfig(topicDefaults, configs, () => {});
      return Math.min(ms, (config.maxCompactionLagMs + config.minCompactionLagMs) / 2);
    }, LONGEST_PERIOD_MS);
  }

  async #pass(log: Log): Promise<void> {
    const { clock, logs, replicas, logger } = this.#parts;
    // An event that comes during the pass replaces the map, and so makes the log due again.
    const attempts = this.#attempts;
    const beganMs = clock.wallMs();
    const { topics } = replicas.image;
    const search = new ErasedLetters(log, this.#parts, this.#stopping.signal);
    const isDone = await logs.cleaner.removeRecords(log, (pace) => search.run(pace));
    if (isDone && search.isComplete) this.#passes.set(log, { topics, search });
    if (isDone && search.failure === undefined) return void attempts.set(log, { beganMs });
    const nowMs = clock.monotonicMs();
    const last = attempts.get(log);
    const failingSinceMs = last && 'retryMs' in last ? last.failingSinceMs : nowMs;
    const retryMs = nowMs + Math.min((nowMs - failingSinceMs) / 4, LONGEST_RETRY_MS);
    attempts.set(log, { failingSinceMs, retryMs });
    if (nowMs - failingSinceMs < WARN_AFTER_MS) return;
    const reason = search.failure?.message ?? 'the cleaner could not rewrite the log';
    logger.warn(
      { partition: partitionName(log.topicPartition), reason },
      'dead letters may still have erased events',
    );
  }

  /**
   * The markers go with their store. A replica that is down learns later from the others what they
   * have removed. The reason names no topic, as it may be another team's.
   */
  async #whyNeeded(store: TopicImage): Promise<string | undefined> {
    if (!isEventStore(store)) return undefined;
    const { replicas, erasures } = this.#parts;
    const { topics, brokers } = replicas.image;
    const partitions = [...topics.values()]
      .filter(hasDeadLetters)
      .flatMap((topic) => topic.partitions);
    // Another request may have purged it meanwhile.
    if (partitions.length === 0 || !topics.has(store.topicId)) return undefined;
    const unchecked = 'dead letters may still have its erased events';
    if (store.deletion === undefined) return unchecked;
    if (partitions.some(({ leader }) => leader === null))
      return `${unchecked}, as one of their partitions has no leader`;
    const request = { topicId: store.topicId, deletedAtMs: store.deletion.deletedAtMs };
    const nodeIds = [...new Set(partitions.flatMap((each) => each.replicas))].filter(
      (nodeId) => (brokers.get(nodeId)?.state ?? 'fenced') !== 'fenced',
    );
    const answers = await Promise.allSettled(
      nodeIds.map((id) => erasures.peers.at(id).checkErased(request)),
    );
    const left = nodeIds.filter((_, at) => answers[at]!.status === 'rejected');
    return left.length === 0
      ? undefined
      : `${unchecked}, until broker ${left.join(', ')} has checked them`;
  }
}
