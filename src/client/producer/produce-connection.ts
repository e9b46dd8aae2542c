import type { TopicPartition } from '../../base/model/ids.ts';
import { produceMethod } from '../../base/rpc/api/log-service.ts';
import { Credit } from '../../base/rpc/credit.ts';
import type {
  Acks,
  ProducedPartition,
  ProduceRequest,
  ProduceResponse,
} from '../../base/rpc/generated/varve/v1/log.codec.ts';
import { RpcCode } from '../../base/rpc/transport.ts';
import type { ClientEnv } from '../client-env.ts';
import { BrokerStream, type StreamLink } from '../cluster/broker-stream.ts';
import { REQUEST_WATCH_MS } from '../cluster/fence-watch.ts';
import type { PartitionQueue } from './partition-queue.ts';
import type { ProducerBatch } from './producer-batch.ts';

export interface ProduceConnectionSettings {
  readonly acks: Acks;
  readonly maxInFlight: number;
  readonly requestTimeoutMs: number;
  readonly transactionalId?: string | undefined;
}

/** A batch on its way, and where it came from. */
export interface ProduceEntry {
  readonly queue: PartitionQueue;
  readonly batch: ProducerBatch;
  readonly topicId: Uint8Array;
  readonly partitionCount: number;
}

export interface ProduceConnectionEvents {
  /** One response an entry, in order. */
  onResponse(entries: readonly ProduceEntry[], responses: readonly ProducedPartition[]): void;
  /** More can be sent than before. */
  onWritable(): void;
}

/** How much longer than the request's own timeout the client waits for the response. */
const GRACE_MS = 5000;
/** How long the broker may take to end a stream that we have ended. */
const CLOSE_MAX_WAIT_MS = 1000;

/** One `Produce` stream to the leader of some partitions. */
export class ProduceConnection extends BrokerStream<ProduceRequest, ProduceResponse> {
  override readonly watchMs: number = REQUEST_WATCH_MS;
  protected override readonly timeoutCode: RpcCode = RpcCode.DEADLINE_EXCEEDED;
  readonly #settings: ProduceConnectionSettings;
  readonly #env: ClientEnv;
  readonly #events: ProduceConnectionEvents;
  /** By correlation id, oldest first. */
  readonly #inFlight = new Map<number, readonly ProduceEntry[]>();
  readonly #credit = new Credit();
  readonly #closed = Promise.withResolvers<void>();
  #correlationId = 0;
  /** When the broker last said that it holds requests back for a quota. */
  #throttledMs = Number.NEGATIVE_INFINITY;
  #mayWrite = true;

  constructor(
    link: StreamLink,
    settings: ProduceConnectionSettings,
    env: ClientEnv,
    events: ProduceConnectionEvents,
  ) {
    super(link, produceMethod);
    this.#settings = settings;
    this.#env = env;
    this.#events = events;
  }

  /** The broker owes its greeting, and then the response to the oldest request. */
  get limitMs(): number | undefined {
    return this.hasSpoken && this.isIdle ? undefined : this.#settings.requestTimeoutMs + GRACE_MS;
  }

  /** True if nothing is unanswered. */
  get isIdle(): boolean {
    return this.#inFlight.size === 0;
  }

  /** True if one request is being stored and another waits behind it. */
  get isBusy(): boolean {
    return this.#inFlight.size >= 2;
  }

  get unanswered(): ProduceEntry[] {
    return [...this.#inFlight.values()].flat();
  }

  /** Whether the broker holds requests back for a quota. It says so about once a second. */
  get isThrottled(): boolean {
    return this.#env.clock.monotonicMs() - this.#throttledMs < 2_000;
  }

  override awaitedPartitions(): TopicPartition[] {
    return this.unanswered.map(({ queue }) => queue);
  }

  /** Whether a request of this many batches and bytes may be sent now. */
  canSend(batches: number, bytes: number): boolean {
    if (!this.hasSpoken || !this.#mayWrite) return false;
    if (this.#inFlight.size >= this.#settings.maxInFlight) return false;
    // A batch that exceeds the whole credit window is sent alone, or it would never be sent.
    const isAlone = this.#inFlight.size === 0 && batches === 1;
    return isAlone || bytes <= this.#credit.availableBytes;
  }

  send(entries: readonly ProduceEntry[]): void {
    const correlationId = ++this.#correlationId;
    const partitions = entries.map(({ queue, batch, topicId, partitionCount }) => ({
      topic: queue.topic,
      partition: queue.partition,
      topicId,
      partitionCount,
      records: batch.lendBytes(queue.identity),
    }));
    for (const { records } of partitions) this.#credit.spend(records.length);
    this.#inFlight.set(correlationId, entries);
    const { acks, requestTimeoutMs: timeoutMs, transactionalId } = this.#settings;
    const request = { correlationId, acks, timeoutMs, partitions, transactionalId };
    this.#mayWrite = this.wire.sendShared(request, () => {
      for (const { batch } of entries) batch.returnBytes();
    });
    this.link.watch();
  }

  /** Ends the stream in order if the broker owes nothing, and otherwise at once. */
  async close(): Promise<void> {
    const abort = (): void =>
      this.wire.fail({ code: RpcCode.CANCELLED, message: 'the producer was closed' });
    if (this.limitMs === undefined) this.wire.end();
    else abort();
    const timer = this.#env.timers.after(CLOSE_MAX_WAIT_MS, abort);
    await this.#closed.promise;
    timer.cancel();
  }

  onMessage(response: ProduceResponse): void {
    const isThrottled =
      this.hasSpoken && response.correlationId === 0 && response.creditBytes === 0;
    if (isThrottled) this.#throttledMs = this.#env.clock.monotonicMs();
    const [oldestId] = this.#inFlight.keys();
    if (!this.hasSpoken || isThrottled || response.correlationId === oldestId) this.silence.reset();
    if (response.creditBytes > 0) this.#credit.grant(response.creditBytes);
    if (response.correlationId !== 0) this.#handleResponse(response);
    this.#events.onWritable();
  }

  override onDrain(): void {
    this.#mayWrite = true;
    this.#events.onWritable();
  }

  protected override onClose(): void {
    this.#closed.resolve();
  }

  #handleResponse(response: ProduceResponse): void {
    const { correlationId, partitions } = response;
    const entries = this.#inFlight.get(correlationId);
    if (entries === undefined || !isResponseTo(entries, partitions)) {
      this.abandon(`the broker's answer ${correlationId} fits no request`, RpcCode.INTERNAL);
      return;
    }
    this.#inFlight.delete(correlationId);
    this.#events.onResponse(entries, partitions);
  }
}

function isResponseTo(
  entries: readonly ProduceEntry[],
  responses: readonly ProducedPartition[],
): boolean {
  return (
    responses.length === entries.length &&
    responses.every(
      ({ topic, partition }, at) =>
        topic === entries[at]!.queue.topic && partition === entries[at]!.queue.partition,
    )
  );
}
