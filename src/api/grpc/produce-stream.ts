import type { Clock, Timers } from '../../base/env/ports.ts';
import type { Caller } from '../../base/model/caller.ts';
import { ApiError, Errors, type ProtocolError } from '../../base/model/errors.ts';
import { rpcStatusOfError, toErrorMessage } from '../../base/rpc/error-message.ts';
import {
  Acks,
  type ProducedPartition,
  type ProducePartition,
  type ProduceRequest,
  type ProduceResponse,
} from '../../base/rpc/generated/varve/v1/log.codec.ts';
import type { TypedStream, TypedStreamEvents } from '../../base/rpc/method.ts';
import { ITEM_OVERHEAD_BYTES, type ProduceResult } from '../../core/broker/produce/produce.ts';
import type { RequiredAcks } from '../../core/replication/partition.ts';
import type { BrokerApi, UseCases } from '../broker-api.ts';
import type { GrpcConfig } from './grpc-config.ts';
import { batchOf } from './plain-records.ts';
import { Throttle } from './throttle.ts';

const DEFAULT_TIMEOUT_MS = 30_000;
/** The stream reads from a refused client again after this long, even if memory is still short. */
const HOLD_OFF_MS = 1_000;

/** A request that is not answered yet. It keeps no records, as the log has them. */
interface Unanswered {
  readonly correlationId: number;
  readonly partitions: readonly { readonly topic: string; readonly partition: number }[];
  /** The memory that it takes meanwhile. */
  readonly bytes: number;
  /** The client's credit that the request has used. Plain records use none. */
  readonly creditBytes: number;
}

/**
 * One `Produce` stream. Its memory is bounded: it stops reading while more than the credit is
 * unanswered, while the client does not read its responses, while the broker is short of memory,
 * and while the client is over its quota.
 */
export class ProduceStream implements TypedStreamEvents<ProduceRequest> {
  readonly #config: GrpcConfig;
  readonly #clock: Clock;
  readonly #broker: BrokerApi;
  readonly #useCases: UseCases;
  readonly #stream: TypedStream<ProduceResponse>;
  readonly #throttle: Throttle;
  /** The memory of all unanswered requests, so that many small ones count, too. */
  #unansweredBytes = 0;
  #unansweredRequests = 0;
  #isBackpressured = false;
  /** Runs while the stream reads nothing from a client that was refused. */
  #endHoldOff: (() => void) | undefined;
  #paused = false;
  #ended = false;
  #stopReason: ApiError | undefined;
  #closed = false;

  constructor(
    config: GrpcConfig,
    env: { readonly clock: Clock; readonly timers: Timers },
    broker: BrokerApi,
    caller: Caller,
    stream: TypedStream<ProduceResponse>,
  ) {
    this.#config = config;
    this.#clock = env.clock;
    this.#broker = broker;
    this.#useCases = broker.as(caller);
    this.#stream = stream;
    this.#send({ correlationId: 0, creditBytes: config.produceCreditBytes, partitions: [] });
    this.#throttle = new Throttle(
      caller,
      'producer_byte_rate',
      { ...env, quotas: broker.quotas },
      {
        onFree: () => this.#regulate(),
        // An empty grant tells the client that its requests are not lost.
        onWaiting: () => this.#send({ correlationId: 0, creditBytes: 0, partitions: [] }),
      },
    );
    this.#throttle.charge(0);
    this.#regulate();
  }

  onMessage(request: ProduceRequest): void {
    // A message may arrive after the pause. The client sends it again on its next stream.
    if (this.#closed || this.#stopReason !== undefined) return;
    const acks = requiredAcks(request.acks);
    if (acks === undefined) {
      this.#fail(Errors.INVALID_REQUIRED_ACKS, `acks is ${request.acks}; ACKS_ALL or ACKS_LEADER`);
      return;
    }
    if (request.correlationId <= 0 || request.timeoutMs < 0) {
      this.#fail(
        Errors.INVALID_REQUEST,
        `correlation id ${request.correlationId} and timeout ${request.timeoutMs} ms: the first must be above 0, the second not below`,
      );
      return;
    }
    const twice = firstTwice(request.partitions);
    if (twice !== undefined) {
      const detail = `${twice.topic}-${twice.partition} stands twice in a request; put its batches into one entry`;
      this.#fail(Errors.INVALID_REQUEST, detail);
      return;
    }
    let items: readonly ProducePartition[];
    try {
      items = this.#inBatches(request.partitions);
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      this.#fail(error.error, error.message);
      return;
    }
    const unanswered = unansweredOf(request, items);
    this.#unansweredBytes += unanswered.bytes;
    this.#unansweredRequests++;
    this.#throttle.charge(unanswered.bytes - items.length * ITEM_OVERHEAD_BYTES);
    this.#regulate();
    const timeoutMs = request.timeoutMs === 0 ? DEFAULT_TIMEOUT_MS : request.timeoutMs;
    const { transactionalId } = request;
    const transaction = transactionalId === undefined ? undefined : { transactionalId, adds: true };
    this.#useCases.produce(items, { acks, timeoutMs, transaction }).then(
      (results) => this.#respond(unanswered, results),
      (error: unknown) => {
        this.#broker.reportUnexpected('produce', error);
        this.#fail(Errors.UNKNOWN_SERVER_ERROR, Errors.UNKNOWN_SERVER_ERROR.message);
      },
    );
  }

  onDrain(): void {
    this.#isBackpressured = false;
    this.#regulate();
  }

  onEnd(): void {
    this.#ended = true;
    this.#endWhenAnswered();
  }

  /**
   * The broker stops, or the login has ended. The stream reads no more requests, and ends when it
   * has answered the earlier ones.
   */
  shutdown(reason: ApiError): void {
    this.#stopReason ??= reason;
    this.#regulate();
    this.#endWhenAnswered();
  }

  onClose(): void {
    this.#closed = true;
    this.#throttle.close();
    this.#endHoldOff?.();
  }

  #respond(request: Unanswered, results: readonly ProduceResult[]): void {
    this.#unansweredBytes -= request.bytes;
    this.#unansweredRequests--;
    if (this.#closed) return;
    const { correlationId, creditBytes } = request;
    const partitions = request.partitions.map(({ topic, partition }, at) =>
      produced(topic, partition, results[at]!),
    );
    this.#send({ correlationId, creditBytes, partitions });
    if (results.some(({ error }) => error === Errors.BROKER_OVERLOADED)) this.#holdOff();
    this.#regulate();
    this.#endWhenAnswered();
  }

  /**
   * Reads nothing from a refused client until memory is free. Even a refused request must be
   * received and decoded, which takes time from those that are stored (`npm run stress --
   * --overload` shows it).
   */
  #holdOff(): void {
    const { memory } = this.#broker;
    this.#endHoldOff ??= memory.wait({
      maxMs: HOLD_OFF_MS,
      tryBegin: () => !memory.isShort,
      proceed: () => {
        this.#endHoldOff = undefined;
        this.#regulate();
      },
    });
  }

  /**
   * Turns plain records into batches.
   *
   * @throws ApiError
   */
  #inBatches(partitions: readonly ProducePartition[]): readonly ProducePartition[] {
    if (partitions.every(({ plainRecords = [] }) => plainRecords.length === 0)) return partitions;
    return partitions.map((item) => {
      const { plainRecords = [] } = item;
      if (plainRecords.length === 0) return item;
      if (item.records.length > 0) {
        const detail = `${item.topic}-${item.partition} has both records and plain_records; one of them is right`;
        throw new ApiError(Errors.INVALID_REQUEST, detail);
      }
      return { ...item, records: batchOf(plainRecords, this.#clock.wallMs()) };
    });
  }

  #send(response: ProduceResponse): void {
    if (!this.#stream.send(response)) this.#isBackpressured = true;
  }

  /** Pauses or resumes reading, by how much is unanswered and how much the client has not read. */
  #regulate(): void {
    const mustPause =
      this.#stopReason !== undefined ||
      this.#endHoldOff !== undefined ||
      this.#isBackpressured ||
      this.#throttle.isWaiting ||
      this.#unansweredBytes >= this.#config.produceCreditBytes;
    if (mustPause === this.#paused || this.#closed) return;
    this.#paused = mustPause;
    if (mustPause) this.#stream.pause();
    else this.#stream.resume();
  }

  #endWhenAnswered(): void {
    if (this.#unansweredRequests > 0 || this.#closed) return;
    if (this.#ended) this.#stream.end();
    else if (this.#stopReason) this.#fail(this.#stopReason.error, this.#stopReason.message);
  }

  #fail(error: ProtocolError, detail: string): void {
    if (this.#closed) return;
    this.onClose();
    this.#stream.fail(rpcStatusOfError(error, detail));
  }
}

function unansweredOf(request: ProduceRequest, items: readonly ProducePartition[]): Unanswered {
  let bytes = 0;
  let creditBytes = 0;
  for (const item of items) bytes += item.records.length + ITEM_OVERHEAD_BYTES;
  for (const { records } of request.partitions) creditBytes += records.length;
  const partitions = items.map(({ topic, partition }) => ({ topic, partition }));
  return { correlationId: request.correlationId, partitions, bytes, creditBytes };
}

/** Finds an entry that repeats a partition. The order of their appends would be undefined. */
function firstTwice(partitions: readonly ProducePartition[]): ProducePartition | undefined {
  if (partitions.length < 2) return undefined;
  const seen = new Map<string, Set<number>>();
  for (const entry of partitions) {
    const ofTopic = seen.get(entry.topic);
    if (ofTopic === undefined) seen.set(entry.topic, new Set([entry.partition]));
    else if (ofTopic.has(entry.partition)) return entry;
    else ofTopic.add(entry.partition);
  }
  return undefined;
}

function requiredAcks(acks: number): RequiredAcks | undefined {
  if (acks === Acks.all || acks === Acks.unspecified) return 'all';
  return acks === Acks.leader ? 'leader' : undefined;
}

function produced(topic: string, partition: number, result: ProduceResult): ProducedPartition {
  return {
    topic,
    partition,
    error: result.error === Errors.NONE ? undefined : toErrorMessage(result.error, result.detail),
    baseOffset: result.baseOffset,
    logAppendTimeMs: result.logAppendTimeMs,
    logStartOffset: result.logStartOffset,
    leaderId: result.leaderId,
    leaderEpoch: result.leaderEpoch,
  };
}
