import type { Clock, Timer, Timers } from '../../env/ports.ts';
import { produceMethod } from '../../rpc/api/log-service.ts';
import { Credit } from '../../rpc/credit.ts';
import type {
  Acks,
  ProducedPartition,
  ProduceRequest,
  ProduceResponse,
} from '../../rpc/generated/varve/v1/log.codec.ts';
import { openStream, type TypedStream, type TypedStreamEvents } from '../../rpc/method.ts';
import { type Channel, RpcCode, type RpcStatus } from '../../rpc/transport.ts';
import { SilenceWatch } from '../cluster/silence.ts';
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
  /** Called once and last, with the entries that will get no response. */
  onLost(unanswered: readonly ProduceEntry[], status: RpcStatus): void;
}

const TICK_MS = 100;
/** How much longer than the request's own timeout the client waits for the response. */
const GRACE_MS = 5000;
/** How long the broker may take to end a stream that we have ended. */
const CLOSE_MAX_WAIT_MS = 1000;

/** One `Produce` stream to the leader of some partitions. */
export class ProduceConnection implements TypedStreamEvents<ProduceResponse> {
  /** Runs while the broker owes its greeting, or the response to the oldest request. */
  readonly silence: SilenceWatch = new SilenceWatch();
  readonly #settings: ProduceConnectionSettings;
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #events: ProduceConnectionEvents;
  readonly #stream: TypedStream<ProduceRequest>;
  /** By correlation id, oldest first. */
  readonly #inFlight = new Map<number, readonly ProduceEntry[]>();
  readonly #credit = new Credit();
  readonly #closed = Promise.withResolvers<void>();
  #correlationId = 0;
  #isWelcomed = false;
  /** When the broker last said that it holds requests back for a quota. */
  #throttledMs = Number.NEGATIVE_INFINITY;
  #mayWrite = true;
  #isClosing = false;
  #watch: Timer | undefined;

  constructor(
    settings: ProduceConnectionSettings,
    env: { readonly clock: Clock; readonly timers: Timers },
    channel: Channel,
    events: ProduceConnectionEvents,
  ) {
    this.#settings = settings;
    this.#clock = env.clock;
    this.#timers = env.timers;
    this.#events = events;
    this.#stream = openStream(channel, produceMethod, this);
    this.#keepWatch();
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

  /** The broker has sent its greeting, so it is reachable. */
  get isWelcomed(): boolean {
    return this.#isWelcomed;
  }

  /** Whether a request of this many batches and bytes may be sent now. */
  canSend(batches: number, bytes: number): boolean {
    if (!this.#isWelcomed || !this.#mayWrite || this.#isClosing) return false;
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
    this.#mayWrite = this.#stream.sendShared(request, () => {
      for (const { batch } of entries) batch.returnBytes();
    });
    this.#keepWatch();
  }

  /** Ends the stream when all is answered, or the broker does not end it in time. */
  async close(): Promise<void> {
    this.#isClosing = true;
    this.#endWhenIdle();
    const destroy = this.#timers.after(CLOSE_MAX_WAIT_MS, () => void this.abort());
    await this.#closed.promise;
    destroy.cancel();
  }

  /** Ends the stream now. */
  abort(): Promise<void> {
    this.#stream.fail({ code: RpcCode.CANCELLED, message: 'the producer was closed' });
    return this.#closed.promise;
  }

  /** Ends the stream as if it had broken, so that its batches go to their new leaders. */
  abandon(): void {
    this.#stream.fail({ code: RpcCode.UNAVAILABLE, message: 'the broker is out of service' });
  }

  onMessage(response: ProduceResponse): void {
    const isThrottled =
      this.#isWelcomed && response.correlationId === 0 && response.creditBytes === 0;
    if (isThrottled) this.#throttledMs = this.#clock.monotonicMs();
    const [oldestId] = this.#inFlight.keys();
    if (!this.#isWelcomed || isThrottled || response.correlationId === oldestId)
      this.silence.reset();
    this.#isWelcomed = true;
    if (response.creditBytes > 0) this.#credit.grant(response.creditBytes);
    if (response.correlationId !== 0) this.#handleResponse(response);
    this.#events.onWritable();
    this.#endWhenIdle();
  }

  onDrain(): void {
    this.#mayWrite = true;
    this.#events.onWritable();
  }

  onEnd(): void {
    // The close follows.
  }

  onClose(status: RpcStatus): void {
    this.#watch?.cancel();
    this.#watch = undefined;
    const { unanswered } = this;
    this.#inFlight.clear();
    this.#isClosing = true;
    this.#closed.resolve();
    this.#events.onLost(unanswered, status);
  }

  #handleResponse(response: ProduceResponse): void {
    const { correlationId, partitions } = response;
    const entries = this.#inFlight.get(correlationId);
    if (entries === undefined || !isResponseTo(entries, partitions)) {
      const message = `the broker's answer ${correlationId} fits no request`;
      this.#stream.fail({ code: RpcCode.INTERNAL, message });
      return;
    }
    this.#inFlight.delete(correlationId);
    this.#events.onResponse(entries, partitions);
  }

  #endWhenIdle(): void {
    if (this.#isClosing && this.#inFlight.size === 0) this.#stream.end();
  }

  #keepWatch(): void {
    this.#watch ??= this.#timers.after(TICK_MS, () => {
      this.#watch = undefined;
      if (this.#isWelcomed && this.isIdle) return;
      const limitMs = this.#settings.requestTimeoutMs + GRACE_MS;
      this.silence.tick(TICK_MS, this.#clock.monotonicMs(), limitMs);
      if (this.silence.exceeds(limitMs)) this.#timedOut();
      else this.#keepWatch();
    });
  }

  /** Whether the broker holds requests back for a quota. It says so about once a second. */
  get isThrottled(): boolean {
    return this.#clock.monotonicMs() - this.#throttledMs < 2_000;
  }

  #timedOut(): void {
    const { requestTimeoutMs } = this.#settings;
    const message = `no answer within ${requestTimeoutMs + GRACE_MS} ms`;
    this.#stream.fail({ code: RpcCode.DEADLINE_EXCEEDED, message });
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
