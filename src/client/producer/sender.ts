import { Alarm } from '../../base/env/alarm.ts';
import type { ProducedPartition } from '../../base/rpc/generated/varve/v1/log.codec.ts';
import { retryMs } from '../backoff.ts';
import type { ClientEnv } from '../client-env.ts';
import { BrokerStreams, type ClusterDeps, type NoStream } from '../cluster/broker-streams.ts';
import { LeaderFinder } from '../cluster/leader-finder.ts';
import { errorOfMessage, VarveError } from '../errors.ts';
import { onceATurn } from '../once-a-turn.ts';
import type { PartitionQueue } from './partition-queue.ts';
import {
  ProduceConnection,
  type ProduceConnectionEvents,
  type ProduceConnectionSettings,
  type ProduceEntry,
} from './produce-connection.ts';
import { mayHaveStored, reactionTo } from './produce-reactions.ts';
import type { ProducerBatch, ProducerBatchPlace, ProducerIdentity } from './producer-batch.ts';
import { ProducerIds } from './producer-ids.ts';
import type { RecordAccumulator } from './record-accumulator.ts';

export interface SenderSettings extends ProduceConnectionSettings {
  readonly alwaysLinger: boolean;
  /** Batches for the same leader share a message up to this size. */
  readonly messageBytes: number;
  readonly isIdempotent: boolean;
}

/** Batches in one message: brokers take no more than 10,000. */
const MAX_ENTRIES = 1000;
/** Scanning thousands of queues takes milliseconds. The next scan waits 1 ms per this many. */
const QUEUES_PER_REST_MS = 100;

const overQuota = (): VarveError =>
  new VarveError(
    'THROTTLING_QUOTA_EXCEEDED',
    'this client is over its quota producer_byte_rate, which "varve quota list" shows',
    { retriable: true },
  );

export interface SenderDeps extends ClusterDeps {
  readonly accumulator: RecordAccumulator;
  /** A scan has found no records. */
  readonly onEmpty: () => void;
}

/**
 * Sends batches to their leaders. `#pump` runs once per turn of the event loop in which something
 * happened, and on a timer.
 */
export class Sender {
  /** Schedules a scan of the queues for the end of this turn of the event loop. */
  readonly wake: () => void;
  readonly #settings: SenderSettings;
  readonly #env: ClientEnv;
  readonly #deps: SenderDeps;
  readonly #leaders: LeaderFinder;
  /** `undefined` for a producer that is not idempotent, and for a transactional one. */
  readonly #ids: ProducerIds | undefined;
  readonly #streams: BrokerStreams<ProduceConnection>;
  readonly #alarm: Alarm;
  /** The epoch of the newest transaction. */
  #transaction: ProducerIdentity | undefined;
  /** Until then neither a new batch nor a new timer triggers a scan of the queues. */
  #restsUntilMs = Number.NEGATIVE_INFINITY;
  #closed = false;

  constructor(settings: SenderSettings, env: ClientEnv, deps: SenderDeps) {
    this.#settings = settings;
    this.#env = env;
    this.#deps = deps;
    this.wake = onceATurn(env.timers, () => this.#pump());
    this.#alarm = new Alarm(env, this.wake);
    this.#leaders = new LeaderFinder(env, deps.metadata);
    this.#streams = new BrokerStreams(env.clock, {
      ...deps,
      backsOff: true,
      onFenced: ({ nodeId }) => this.#ledBy(nodeId),
      onLost: (connection, error) => this.#lost(connection, error),
    });
    this.#ids =
      settings.isIdempotent && settings.transactionalId === undefined
        ? new ProducerIds(settings.requestTimeoutMs, env, deps.channels, this.wake)
        : undefined;
  }

  /** A record was appended to a batch. Hot path: most records change nothing for the sender. */
  appended(batch: ProducerBatch): void {
    if (this.#deps.accumulator.hasNewFullBatch) this.wake();
    else if (batch.recordCount === 1) this.#begun(batch.place);
  }

  /** The batches from now on belong to the transaction of this epoch. */
  beginTransaction(identity: ProducerIdentity): void {
    this.#transaction = identity;
  }

  /** All batches must be settled. */
  close(): Promise<void> {
    this.#closed = true;
    return this.endStreams();
  }

  /** All batches must be settled. A later one opens its stream again. */
  async endStreams(): Promise<void> {
    this.#alarm.cancel();
    await Promise.all(this.#streams.release().map((connection) => connection.close()));
  }

  /**
   * A new batch for a busy leader leaves when it is full, or when a response has come. Scanning all
   * queues for each of a thousand partitions would find nothing to send.
   */
  #begun({ topic, partition, createdMs }: ProducerBatchPlace): void {
    const { accumulator } = this.#deps;
    const queue = accumulator.topic(topic)!.queues[partition]!;
    const dueMs = this.#streamOf(queue)?.isBusy
      ? Math.min(queue.closesAtMs, queue.expiresAtMs)
      : this.#restsUntilMs;
    if (dueMs <= createdMs || accumulator.isFlushing) this.wake();
    else this.#alarm.ringBy(dueMs);
  }

  #pump(): void {
    if (this.#closed) return;
    const { accumulator } = this.#deps;
    const nowMs = this.#env.clock.monotonicMs();
    const { active } = accumulator;
    const ready = new Map<number, PartitionQueue[]>();
    let wakeMs = Number.POSITIVE_INFINITY;
    // Iterating a Set also visits queues that are added meanwhile, each once.
    for (const queue of active) {
      if (queue.expiresAtMs <= nowMs && this.#streamOf(queue)?.isThrottled)
        queue.blame(overQuota());
      wakeMs = Math.min(wakeMs, queue.expire(nowMs), accumulator.closeIfOld(queue, nowMs));
      accumulator.withdrawStale(queue);
      if (queue.isEmpty) {
        active.delete(queue);
        continue;
      }
      const found = this.#leaders.find(queue.topic, queue.partition, nowMs);
      if (!('leaderId' in found)) {
        wakeMs = Math.min(wakeMs, found.againAtMs);
        this.#blame(queue, found.error, found.isFinal);
      } else if (!this.#hasProducerId(queue)) {
        wakeMs = Math.min(wakeMs, this.#ids!.askAtMs);
      } else {
        wakeMs = Math.min(wakeMs, queue.wakeAtMs(nowMs));
        const queues = ready.get(found.leaderId);
        if (queues === undefined) ready.set(found.leaderId, [queue]);
        else queues.push(queue);
      }
    }
    accumulator.hasNewFullBatch = false;
    for (const [leaderId, queues] of ready) {
      const found = this.#streams.to(leaderId) ?? this.#open(leaderId);
      if (found instanceof ProduceConnection) this.#fill(found, queues, nowMs);
      else {
        if (found.lacksAddress) void this.#deps.metadata.refreshAll(queues, leaderId);
        wakeMs = Math.min(wakeMs, found.retryAtMs);
      }
    }
    this.#restsUntilMs = nowMs + Math.floor(active.size / QUEUES_PER_REST_MS);
    this.#alarm.ringBy(Math.max(wakeMs, this.#restsUntilMs));
    if (active.size === 0) this.#deps.onEmpty();
  }

  #streamOf(queue: PartitionQueue): ProduceConnection | undefined {
    return this.#streams.to(this.#deps.metadata.leaderOf(queue).leaderId);
  }

  #ledBy(nodeId: number): PartitionQueue[] {
    const { accumulator, metadata } = this.#deps;
    return [...accumulator.active].filter((queue) => metadata.leaderOf(queue).leaderId === nodeId);
  }

  /** A partition cannot send. Its records get the error, now or when they time out. */
  #blame(queue: PartitionQueue, error: VarveError | undefined, isFinal: boolean): void {
    if (error === undefined) return;
    if (isFinal) queue.failAll(error);
    else queue.blame(error);
  }

  /** False while there is no id to send under. */
  #hasProducerId(queue: PartitionQueue): boolean {
    if (this.#transaction !== undefined) queue.enter(this.#transaction);
    const ids = this.#ids;
    if (ids === undefined || !queue.needsProducerId) return true;
    const { current } = ids;
    if (current !== undefined) {
      if (queue.adopt(current)) return true;
      ids.retire(current);
    }
    this.#blame(queue, ids.error, ids.error?.retriable === false);
    ids.ask();
    return false;
  }

  #open(nodeId: number): ProduceConnection | NoStream {
    const events: ProduceConnectionEvents = {
      onResponse: (entries, responses) => this.#handleResponse(nodeId, entries, responses),
      onWritable: this.wake,
    };
    return this.#streams.open(
      nodeId,
      (link) => new ProduceConnection(link, this.#settings, this.#env, events),
    );
  }

  /**
   * Sends the ready batches of these queues, several per message, while the stream accepts more.
   */
  #fill(connection: ProduceConnection, queues: readonly PartitionQueue[], nowMs: number): void {
    const { accumulator, metadata } = this.#deps;
    // In a full buffer no batch can grow.
    const lingers = this.#settings.alwaysLinger && !accumulator.isFull;
    for (;;) {
      const { isFlushing } = accumulator;
      const urgency = { isFlushing, leaderIsIdle: false, leaderIsBusy: connection.isBusy };
      // Once one batch has lingered, the others share its request and its fsync.
      urgency.leaderIsIdle =
        connection.isIdle && (!lingers || queues.some((queue) => queue.next(nowMs, urgency)));
      const entries: ProduceEntry[] = [];
      let bytes = 0;
      for (const queue of queues) {
        const batch = queue.next(nowMs, urgency);
        if (batch === undefined) continue;
        const total = bytes + batch.sizeInBytes;
        if (entries.length > 0 && total > this.#settings.messageBytes) continue;
        if (!connection.canSend(entries.length + 1, total)) continue;
        accumulator.take(queue, batch);
        const topicId = metadata.topic(queue.topic)!.topicIdBytes;
        const partitionCount = accumulator.countToCheck(queue, batch);
        entries.push({ queue, batch, topicId, partitionCount });
        bytes += batch.sizeInBytes;
        if (entries.length === MAX_ENTRIES) break;
      }
      if (entries.length === 0) return;
      connection.send(entries);
    }
  }

  #handleResponse(
    nodeId: number,
    entries: readonly ProduceEntry[],
    responses: readonly ProducedPartition[],
  ): void {
    const nowMs = this.#env.clock.monotonicMs();
    for (let i = 0; i < entries.length; i++) {
      const { queue, batch } = entries[i]!;
      const response = responses[i]!;
      if (response.error === undefined) queue.stored(batch, response, nowMs);
      else this.#refused(nodeId, queue, batch, response, nowMs);
    }
  }

  #refused(
    nodeId: number,
    queue: PartitionQueue,
    batch: ProducerBatch,
    response: ProducedPartition,
    nowMs: number,
  ): void {
    const message = response.error!;
    const reaction = reactionTo(message, batch);
    if (reaction === 'stored') {
      queue.stored(batch, response, nowMs);
      return;
    }
    const { topic, partition } = queue;
    const error = errorOfMessage(message, `${topic}-${partition}`);
    this.#deps.logger.debug({ topic, partition, code: error.code }, 'batch refused');
    const { leaderId, leaderEpoch } = response;
    const knowsLeader =
      reaction === 'refresh' &&
      this.#deps.metadata.learnLeader(topic, partition, { leaderId, leaderEpoch });
    // The broker that describes the topic may be the one that lags.
    if (error.code === 'STALE_METADATA') this.#deps.metadata.rotateBroker();
    if (reaction === 'refresh' && !knowsLeader) void this.#deps.metadata.refresh(topic, nodeId);
    const atOnce = knowsLeader || reaction === 'split' || reaction === 'fail';
    const waitMs = atOnce ? 0 : retryMs(queue.attempts, this.#env.random);
    const mayBeStored = mayHaveStored(message);
    queue.refused(batch, { error, reaction, mayBeStored, retryAtMs: nowMs + waitMs });
  }

  #lost({ nodeId, unanswered }: ProduceConnection, error: VarveError): void {
    const nowMs = this.#env.clock.monotonicMs();
    for (const { queue, batch } of unanswered) {
      void this.#deps.metadata.refresh(queue.topic, nodeId);
      const reaction = error.retriable ? 'refresh' : 'fail';
      queue.refused(batch, { error, reaction, mayBeStored: true, retryAtMs: nowMs });
    }
    // With no request in flight, a final error means that the broker refuses the stream itself.
    const isFinal = !error.retriable && unanswered.length === 0;
    for (const queue of this.#ledBy(nodeId)) this.#blame(queue, error, isFinal);
    // The node may be gone, and its partitions led by others.
    if (unanswered.length === 0) void this.#deps.metadata.refreshAll(this.#ledBy(nodeId), nodeId);
    this.wake();
  }
}
