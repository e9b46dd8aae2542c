import { delay } from '../../env/abortable.ts';
import type { Clock, Timer, Timers } from '../../env/ports.ts';
import { SerialLane } from '../../env/serial-lane.ts';
import type { Log } from '../../log/log.ts';
import type { LogDirectory } from '../../log/log-directory.ts';
import { type TopicLogConfig, topicLogConfig } from '../../log/topic-config.ts';
import { isActive, isEventStore, type TopicImage } from '../../metadata/image.ts';
import { hasDeadLetters } from '../../metadata/queues.ts';
import { ApiError, Errors } from '../../model/errors.ts';
import { type NodeId, partitionName } from '../../model/ids.ts';
import { storesByName } from '../../queue/origin.ts';
import type { ReplicaManager } from '../../replication/replica-manager.ts';
import type { Background } from '../../telemetry/background.ts';
import type { Logger } from '../../telemetry/logger.ts';
import type { Answers, Dependant } from '../dependants/dependant.ts';
import { ErasedLetters } from './erased-letters.ts';
import type { Erasures } from './erasures.ts';

const LONGEST_PERIOD_MS = 12 * 3_600_000;
/** A pass that has failed is repeated ever more rarely, but at least this often. */
const LONGEST_RETRY_MS = 300_000;
const WARN_AFTER_MS = 60_000;
/** A purge frees space, so it does not wait for long. */
const PURGE_TIMEOUT_MS = 8_000;
const PURGE_RETRY_MS = 200;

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
    beforePurge: (topics) => this.#eraseEverywhere(topics),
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
  readonly #lane = new SerialLane();
  readonly #stopping = new AbortController();
  /** When the last whole pass over a log began, by the wall clock. */
  #passedMs = new WeakMap<Log, number>();
  /** By the monotonic clock. */
  readonly #failures = new WeakMap<Log, { readonly firstMs: number; readonly retryMs: number }>();
  #timer: Timer | undefined;

  constructor(parts: DeadLetterEraserParts) {
    this.#parts = parts;
  }

  follow(): void {
    if (this.#timer !== undefined || this.#stopping.signal.aborted) return;
    const { timers, background, logs } = this.#parts;
    this.#timer = timers.after(logs.cleaner.backoffMs, () => {
      this.#timer = undefined;
      this.follow();
      if (!this.#lane.isBusy)
        background(
          'erase dead letters',
          this.#lane.run(() => this.#check()),
        );
    });
    this.#timer.unref();
  }

  stop(): void {
    this.#stopping.abort();
    this.#timer?.cancel();
    this.#parts.erasures.peers.close();
  }

  /** @throws ApiError unless all that was erased before the call has left the files */
  eraseNow(): Promise<void> {
    return this.#lane.run(async () => {
      let failure: ApiError | undefined;
      for (const log of this.#logs()) failure = (await this.#pass(log)) ?? failure;
      if (failure !== undefined) throw failure;
    });
  }

  #hasten(topic: TopicImage): void {
    if (isEventStore(topic) || hasDeadLetters(topic)) this.#passedMs = new WeakMap();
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

  async #check(): Promise<void> {
    const { clock } = this.#parts;
    let periodMs: number | undefined;
    for (const log of this.#logs()) {
      periodMs ??= this.#periodMs();
      // The clock may have jumped back.
      const ageMs = Math.abs(
        clock.wallMs() - (this.#passedMs.get(log) ?? Number.NEGATIVE_INFINITY),
      );
      const isResting = clock.monotonicMs() < (this.#failures.get(log)?.retryMs ?? 0);
      if (ageMs >= periodMs && !isResting) await this.#pass(log);
    }
  }

  /** Half the shortest time within which a store promises to erase. */
  #periodMs(): number {
    const { replicas, topicDefaults } = this.#parts;
    return [...storesByName(replicas.image).values()].flat().reduce((ms, { configs }) => {
      const config = topicLogConfig(topicDefaults, configs, () => {});
      return Math.min(ms, (config.maxCompactionLagMs + config.minCompactionLagMs) / 2);
    }, LONGEST_PERIOD_MS);
  }

  /** Removes what it can. Returns the reason if erased events may be left. */
  async #pass(log: Log): Promise<ApiError | undefined> {
    const { clock, logs } = this.#parts;
    const [passedMs, beganMs] = [this.#passedMs, clock.wallMs()];
    const search = new ErasedLetters(log, this.#parts, this.#stopping.signal);
    const isDone = await logs.cleaner.removeRecords(log, () => search.run());
    const failure = search.failure ?? (isDone ? undefined : notRewritten());
    if (failure !== undefined) return this.#failed(log, failure);
    passedMs.set(log, beganMs);
    this.#failures.delete(log);
    return undefined;
  }

  #failed(log: Log, error: ApiError): ApiError {
    const { clock, logger } = this.#parts;
    const nowMs = clock.monotonicMs();
    const firstMs = this.#failures.get(log)?.firstMs ?? nowMs;
    const retryMs = nowMs + Math.min((nowMs - firstMs) / 4, LONGEST_RETRY_MS);
    this.#failures.set(log, { firstMs, retryMs });
    this.#passedMs.delete(log);
    if (nowMs - firstMs > WARN_AFTER_MS)
      logger.warn(
        { partition: partitionName(log.topicPartition), reason: error.message },
        'dead letters may still have erased events',
      );
    return error;
  }

  /** The markers go with their store. A broker that is down learns from the other replicas. */
  async #eraseEverywhere(topics: readonly TopicImage[]): Promise<void> {
    const { replicas, timers, logger } = this.#parts;
    const stores = topics.filter(isEventStore).map(({ name, deletion }) => deletion?.name ?? name);
    if (stores.length === 0) return;
    const left = new Set(
      [...replicas.image.topics.values()]
        .filter(hasDeadLetters)
        .flatMap(({ partitions }) => partitions.flatMap((each) => each.replicas)),
    );
    const over = new AbortController();
    const signal = AbortSignal.any([over.signal, this.#stopping.signal]);
    const erased = Array.from(left, async (nodeId) => {
      if (await this.#eraseAt(nodeId, signal)) left.delete(nodeId);
    });
    await Promise.race([
      Promise.all(erased),
      delay(PURGE_TIMEOUT_MS, timers, signal).catch(() => {}),
    ]);
    over.abort();
    if (left.size > 0)
      logger.warn(
        { stores, brokers: [...left] },
        'stores are purged before these brokers have checked their dead letters for erased events',
      );
  }

  async #eraseAt(nodeId: NodeId, signal: AbortSignal): Promise<boolean> {
    const { replicas, erasures, timers } = this.#parts;
    while (!signal.aborted && isActive(replicas.image.brokers.get(nodeId))) {
      try {
        await erasures.peers.at(nodeId).eraseDeadLetters({});
        return true;
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        await delay(PURGE_RETRY_MS, timers, signal).catch(() => {});
      }
    }
    return false;
  }
}

const notRewritten = (): ApiError =>
  new ApiError(Errors.KAFKA_STORAGE_ERROR, 'the cleaner could not rewrite the log yet');
