import { CorruptError } from '../../base/codec/reader.ts';
import type { Clock, Timers } from '../../base/env/ports.ts';
import type { Caller } from '../../base/model/caller.ts';
import { type ApiError, Errors, type ProtocolError } from '../../base/model/errors.ts';
import { NO_LEADER_EPOCH } from '../../base/model/ids.ts';
import { rpcStatusOfError, toErrorMessage } from '../../base/rpc/error-message.ts';
import {
  type FetchedPartition,
  type FetchRequest,
  type FetchResponse,
  IsolationLevel,
} from '../../base/rpc/generated/varve/v1/log.codec.ts';
import type { TypedStream, TypedStreamEvents } from '../../base/rpc/method.ts';
import type { FetchedRecords } from '../../core/broker/fetch/fetch-session.ts';
import type { OpenFetch } from '../../core/broker/use-cases/records.ts';
import { MAX_DECOMPRESSED_BYTES } from '../../core/records/record-times.ts';
import type { Isolation } from '../../core/replication/partition.ts';
import type { BrokerApi, UseCases } from '../broker-api.ts';
import type { GrpcConfig } from './grpc-config.ts';
import { portionsOf } from './plain-records.ts';
import { Throttle } from './throttle.ts';

const DEFAULT_PARTITION_BYTES = 1024 * 1024;
/** The responses of one turn share a message of at most this size, unless one read is larger. */
const MESSAGE_BYTES = 1024 * 1024;

const plainLimits = { batchBytes: MAX_DECOMPRESSED_BYTES, portionBytes: MESSAGE_BYTES };

/** One `Fetch` stream: a fetch session whose sink is the stream. */
export class FetchStream implements TypedStreamEvents<FetchRequest> {
  readonly #config: GrpcConfig;
  readonly #stream: TypedStream<FetchResponse>;
  readonly #broker: BrokerApi;
  readonly #useCases: UseCases;
  readonly #throttle: Throttle;
  #keepsUp = true;
  /** Undefined until the first request, which says whether the client wants plain records. */
  #session: OpenFetch | undefined;
  #plain = false;
  /** Fixed by the first request. */
  #isolation: Isolation | undefined;
  #closed = false;

  constructor(
    config: GrpcConfig,
    env: { readonly clock: Clock; readonly timers: Timers },
    broker: BrokerApi,
    caller: Caller,
    stream: TypedStream<FetchResponse>,
  ) {
    this.#config = config;
    this.#stream = stream;
    this.#broker = broker;
    this.#useCases = broker.as(caller);
    const deps = { ...env, quotas: broker.quotas };
    this.#throttle = new Throttle(caller, 'consumer_byte_rate', deps, {
      onFree: () => this.#goOn(),
    });
    this.#throttle.charge(0);
    if (this.#throttle.isWaiting) stream.pause();
  }

  onMessage(request: FetchRequest): void {
    if (this.#closed) return;
    const broken = whatIsBroken(request);
    if (broken !== null) {
      this.#fail(Errors.INVALID_REQUEST, broken);
      return;
    }
    this.#session ??= this.#open(request);
    const isCommitted = request.isolationLevel === IsolationLevel.readCommitted;
    this.#isolation ??= isCommitted ? 'read_committed' : 'read_uncommitted';
    const session = this.#session;
    session.sliceBytes = this.#throttle.sliceBytes;
    for (const { topic, partition } of request.stops) session.end(topic, partition);
    const { windowBytes = 0, windowUpdates = [] } = request;
    const readBytes = (windowBytes > 0 ? 0 : request.maxPartitionBytes) || DEFAULT_PARTITION_BYTES;
    for (const position of request.positions) {
      const { offset, clientRack: rack = '' } = position;
      this.#useCases.beginFetch(session, {
        topic: position.topic,
        partition: position.partition,
        topicId: position.topicId,
        leaderEpoch: Math.max(position.leaderEpoch, NO_LEADER_EPOCH),
        offset,
        lastEpoch: position.lastEpoch ?? NO_LEADER_EPOCH,
        nearby: rack === '' ? undefined : { rack, offset },
        correlationId: request.correlationId,
        // Plain records are decoded one batch at a time, as a small batch can decompress to a large
        // one.
        maxBytes: this.#plain ? 1 : readBytes,
        windowBytes: windowBytes > 0 ? windowBytes : undefined,
        isolation: this.#isolation,
      });
    }
    if (session.size > this.#config.fetchPartitions) {
      this.#fail(
        Errors.REQUEST_TOO_LARGE,
        `the stream reads ${session.size} partitions; at most ${this.#config.fetchPartitions} (grpc.fetch.partitions)`,
      );
      return;
    }
    for (const { topic, partition, bytes } of windowUpdates)
      session.raiseWindow(topic, partition, bytes);
    const { pullAboveBytes = 0 } = request;
    if (pullAboveBytes > 0) session.pullAbove(pullAboveBytes);
    if (request.sendAnnounced) session.sendAnnounced(request.maxPartitionBytes);
    if (request.creditBytes > 0) session.grant(request.creditBytes);
  }

  onDrain(): void {
    this.#keepsUp = true;
    this.#goOn();
  }

  /** The client will ask for nothing more, but still gets what it granted credit for. */
  onEnd(): void {
    if (this.#session === undefined) this.#end();
    else this.#session.finish();
  }

  /**
   * The broker stops, or the login has ended. The reader goes to another broker, or comes back
   * later.
   */
  shutdown({ error, message }: ApiError): void {
    this.#fail(error, message);
  }

  onClose(): void {
    this.#closed = true;
    this.#throttle.close();
    this.#session?.close();
  }

  #goOn(): void {
    if (this.#closed || !this.#keepsUp || this.#throttle.isWaiting) return;
    this.#stream.resume();
    this.#session?.drained();
  }

  #open({ plainRecords: plain = false, announceAboveBytes = 0 }: FetchRequest): OpenFetch {
    this.#plain = plain;
    const limits = {
      creditBytes: this.#config.fetchCreditBytes,
      // Each batch leaves before the next is decoded.
      messageBytes: plain ? 1 : MESSAGE_BYTES,
      announceAboveBytes: announceAboveBytes > 0 ? announceAboveBytes : undefined,
    };
    return this.#useCases.openFetch(limits, {
      send: (fetched) => this.#send(fetched),
      end: () => this.#end(),
      failed: (error) => {
        this.#broker.reportUnexpected('fetch', error);
        this.#fail(Errors.UNKNOWN_SERVER_ERROR, Errors.UNKNOWN_SERVER_ERROR.message);
      },
    });
  }

  #send(fetched: readonly FetchedRecords[]): boolean {
    if (!this.#plain) this.#keepsUp = this.#sendBatches(fetched);
    else for (const each of fetched) this.#keepsUp = this.#sendPlain(each);
    const sentBytes = fetched.reduce((sum, { bytes }) => sum + bytes, 0);
    // Announced records have waited for the quota, and must not do so a second time.
    if (sentBytes > 0 || fetched.at(-1)?.announcedBytes === undefined)
      this.#throttle.charge(sentBytes);
    this.#session!.sliceBytes = this.#throttle.sliceBytes;
    if (this.#keepsUp && !this.#throttle.isWaiting) return true;
    // Error responses take memory, too, so the stream reads no request until the client has caught
    // up.
    this.#stream.pause();
    return false;
  }

  #sendBatches(fetched: readonly FetchedRecords[]): boolean {
    return this.#stream.sendShared({ partitions: fetched.map(inBatches) }, () => {
      for (const { release } of fetched) release?.();
    });
  }

  /** Sends plain records, in as many messages as keep each of them small. */
  #sendPlain(fetched: FetchedRecords): boolean {
    const { topic, partition, correlationId, batches, fromOffset } = fetched;
    const bare = inBatches({ ...fetched, batches: [] });
    let keepsUp = true;
    try {
      for (const { records, isLast } of portionsOf(batches, fromOffset, plainLimits)) {
        const response = isLast
          ? bare
          : { ...bare, nextOffset: records.at(-1)!.offset + 1, chargedBytes: 0 };
        keepsUp = this.#stream.send({ partitions: [{ ...response, plainRecords: records }] });
      }
    } catch (thrown) {
      if (!(thrown instanceof CorruptError)) throw thrown;
      const error = Errors.CORRUPT_MESSAGE;
      const detail = `the records of ${topic}-${partition} from ${fromOffset} on cannot be read: ${thrown.message}`;
      const refusal = inBatches({ ...fetched, error, detail, offsets: null, batches: [] });
      keepsUp = this.#stream.send({ partitions: [refusal] });
      // The next batch would be a gap. The correlation id spares a position that the client has
      // sent since.
      this.#session?.end(topic, partition, correlationId);
    }
    return keepsUp;
  }

  #end(): void {
    if (this.#closed) return;
    this.onClose();
    this.#stream.end();
  }

  #fail(error: ProtocolError, detail: string): void {
    if (this.#closed) return;
    this.onClose();
    this.#stream.fail(rpcStatusOfError(error, detail));
  }
}

/** Says what is wrong with a request, or returns null. */
function whatIsBroken(request: FetchRequest): string | null {
  const { creditBytes, maxPartitionBytes, correlationId, isolationLevel, positions } = request;
  if (creditBytes < 0 || maxPartitionBytes < 0) {
    return `credit ${creditBytes} and max_partition_bytes ${maxPartitionBytes} must not be below 0`;
  }
  const { windowBytes = 0, windowUpdates = [] } = request;
  if (windowBytes < 0 || windowUpdates.some(({ bytes }) => bytes < 0)) {
    return 'window_bytes and the bytes of window_updates must not be below 0';
  }
  if (positions.length > 0 && correlationId <= 0) {
    return `correlation id ${correlationId} is not above 0`;
  }
  // An isolation level of a newer version may promise more than this broker does.
  if (isolationLevel < 0 || isolationLevel > IsolationLevel.readCommitted) {
    return `isolation level ${isolationLevel} is not known; the highest is ${IsolationLevel.readCommitted}`;
  }
  return null;
}

function inBatches(fetched: FetchedRecords): FetchedPartition {
  const { topic, partition, correlationId, error, detail, offsets, batches } = fetched;
  return {
    topic,
    partition,
    correlationId,
    error: error === Errors.NONE ? undefined : toErrorMessage(error, detail),
    highWatermark: offsets?.highWatermark ?? -1,
    lastStableOffset: offsets?.lastStableOffset ?? -1,
    logStartOffset: offsets?.logStartOffset ?? -1,
    records: batches,
    nextOffset: error === Errors.NONE ? fetched.nextOffset! : -1,
    chargedBytes: fetched.bytes,
    announcedBytes: fetched.announcedBytes ?? 0,
    hasWindow: fetched.hasWindow ?? false,
    ...fetched.compaction,
    ...(fetched.resumeOffset === undefined ? {} : { resumeOffset: fetched.resumeOffset }),
    ...(fetched.nearbyId === undefined ? {} : { preferredReplicaId: fetched.nearbyId }),
  };
}
