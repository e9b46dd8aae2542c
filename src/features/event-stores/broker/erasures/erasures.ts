import { nextTurn } from '../../../../base/env/abortable.ts';
import type { Clock, Timers } from '../../../../base/env/ports.ts';
import { ApiError, Errors } from '../../../../base/model/errors.ts';
import { type Offset, partitionName, type TopicId } from '../../../../base/model/ids.ts';
import type {
  CheckErasedRequest,
  ErasureService,
  FindMarkersRequest,
  FindMarkersResponse,
  FindRemovedRequest,
} from '../../../../base/rpc/generated/varve/internal/v1/erasure.ts';
import { type MethodsOf, reflectedMethods } from '../../../../base/rpc/protobuf/proto-codec.ts';
import { budgetOf, type PeerDeps, Peers } from '../../../../core/broker/peers/peer-services.ts';
import { offsetOf, pointerTo } from '../../../../core/log/derived/keys/entries.ts';
import { filteredTables } from '../../../../core/metadata/filtered-tables.ts';
import {
  activeStandby,
  type MetadataImage,
  type TopicImage,
  topicState,
} from '../../../../core/metadata/image.ts';
import type { Partition } from '../../../../core/replication/partition.ts';
import type { ReplicaManager } from '../../../../core/replication/replica-manager.ts';
import { walkLog } from '../../../queues/broker/record-walk.ts';
import { type Origin, sourcesOf } from '../../../queues/rules/origin.ts';
import { ErasingJobs } from './erasing-jobs.ts';

/** The largest request has a key of the largest size. Each key is a field. */
export const erasurePeerMethods: MethodsOf<ErasureService> = reflectedMethods(
  'varve/internal/v1/erasure.proto',
  { ...budgetOf(32, 16), maxFields: 8_192 },
);

const KEYS_AT_A_TIME = 1_000;

export interface KeyedRecord {
  readonly offset: number;
  readonly key: Uint8Array;
}

/** A dead letter, or a redriven one. */
export interface Copy extends KeyedRecord {
  readonly origin: Origin;
  readonly isTombstone?: boolean;
}

export interface ErasuresDeps extends PeerDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly replicas: Pick<ReplicaManager, 'image' | 'partition'>;
  /** @throws ApiError */
  checkErased(request: CheckErasedRequest): void;
  readonly findKeyJobs: ErasureService['findKeyJobs'];
}

/**
 * Erasure waits for the end of a restore, as a store may still lack markers. A standby stays closed
 * for months, and nobody can redrive there, so it erases by the markers that it has.
 */
export const awaitsRestore = (image: MetadataImage, topic: TopicImage | undefined): boolean =>
  topicState(topic) === 'restoring' && activeStandby(image) === undefined;

/**
 * Tells which events and copies of events are erased. The markers in the stores are the only record
 * of that. Its methods reject with `ApiError`.
 */
export class Erasures {
  /** What this broker does for others. */
  readonly service: ErasureService;
  readonly peers: Peers<ErasureService>;
  readonly erasingJobs: ErasingJobs;
  readonly #deps: ErasuresDeps;

  constructor(deps: ErasuresDeps) {
    this.#deps = deps;
    this.erasingJobs = new ErasingJobs(deps.clock);
    this.service = {
      findMarkers: (request) => this.#findMarkers(request),
      findRemoved: async (request) => ({ offsets: await this.#findRemoved(request) }),
      findKeyJobs: deps.findKeyJobs,
      async checkErased(request) {
        deps.checkErased(request);
        return {};
      },
    };
    this.peers = new Peers(erasurePeerMethods, this.service, deps);
  }

  /** The offsets of the erased ones among events of a store that this broker leads. */
  async ofEvents(partition: Partition, events: readonly KeyedRecord[]): Promise<number[]> {
    const markers = await this.markersIn(
      partition,
      events.map(({ key }) => key),
    );
    return events.flatMap(({ offset }, at) => (offset < markers[at]! ? offset : []));
  }

  /** The offsets of the copies whose events were erased before the call. */
  async ofCopies(copies: readonly Copy[]): Promise<number[]> {
    const { image } = this.#deps.replicas;
    // Nothing would replace their dead letters. Such a queue is older than its table or than 0.6.0.
    const spared = [...image.queues.values()].flatMap((queue) => filteredTables(image, queue));
    const requests = Map.groupBy(
      copies
        .filter(({ origin }) => !spared.includes(origin.topic))
        .flatMap((copy) => sourcesOf(image, copy.origin).map((source) => ({ copy, source }))),
      ({ copy, source }) => `${source.store.topicId}/${copy.origin.partition}`,
    );
    const erased: number[] = [];
    for (const left of requests.values()) {
      const { store } = left[0]!.source;
      const { partition } = left[0]!.copy.origin;
      while (left.length > 0) {
        const some = left.splice(0, KEYS_AT_A_TIME);
        const request = {
          topicId: store.topicId,
          partition,
          keys: some.map(({ copy }) => copy.key),
        };
        const { offsets, leaderEpochs, tombstonesFrom } = await this.peers
          .atLeader(store, partition)
          .findMarkers(request);
        for (const [at, { copy, source }] of some.entries()) {
          const { offset, leaderEpoch = Number.POSITIVE_INFINITY } = source;
          const isKeyGone = offsets[at]! < 0 && !copy.isTombstone && offset + 1 < tombstonesFrom;
          if (isKeyGone || offset < offsets[at]! || leaderEpoch < leaderEpochs[at]!)
            erased.push(copy.offset);
        }
      }
    }
    return erased;
  }

  async #findMarkers(request: FindMarkersRequest): Promise<FindMarkersResponse> {
    const partition = this.#replicaOf(request);
    // A deposed leader would not know the newest markers.
    if (!(await partition.isConfirmedLeader())) {
      const detail = `the leader of ${partitionName(partition.topicPartition)} changes`;
      throw new ApiError(Errors.NOT_LEADER_OR_FOLLOWER, detail);
    }
    const offsets = await this.markersIn(partition, request.keys);
    const leaderEpochs = offsets.map((at) =>
      at < 0 ? -1 : partition.log.leaderEpochs.epochAt(at as Offset),
    );
    const { config, tombstonesFrom } = partition.log;
    return {
      offsets,
      leaderEpochs,
      tombstonesFrom: config.keyIndex === 'table' ? tombstonesFrom : 0,
    };
  }

  /** For each key, the offset of its newest committed marker, or -1. In a table, any record counts. */
  async markersIn(partition: Partition, keys: readonly Uint8Array[]): Promise<number[]> {
    // Its high watermark may still be below a marker that the last leader has acknowledged.
    if (!partition.knowsSafeRecords) {
      const detail = `the new leader of ${partitionName(partition.topicPartition)} does not know yet which keys are erased`;
      throw new ApiError(Errors.OFFSET_NOT_AVAILABLE, detail);
    }
    const range = { from: 0, to: pointerTo(partition.highWatermark), isBackwards: true, limit: 1 };
    const isTable = partition.log.config.keyIndex === 'table';
    const offsets: number[] = [];
    for (const key of keys) {
      const tables = partition.log.keyIndex?.current;
      const hash = tables?.hashOfKey(key);
      const found = await tables?.find(isTable ? hash! : tables.hashOfMarker(hash!), range);
      if (found === undefined) {
        const detail = `the key index of ${partitionName(partition.topicPartition)} is being loaded`;
        throw new ApiError(Errors.KEY_INDEX_LOADING, detail);
      }
      offsets.push(found.length === 0 ? -1 : offsetOf(found[0]!));
      if (offsets.length % KEYS_AT_A_TIME === 0) await nextTurn(this.#deps.timers);
    }
    return offsets;
  }

  async #findRemoved(request: FindRemovedRequest): Promise<number[]> {
    const { log } = this.#replicaOf(request);
    const removed: number[] = [];
    const pause = () => nextTurn(this.#deps.timers);
    const left = request.offsets.filter((offset) => offset < log.highWatermark);
    while (left.length > 0) {
      const from = left[0]!;
      // One read serves all offsets that it covers. None is made if retention has passed `from`.
      for await (const { walk } of walkLog(log, { from, to: from + 1, pause }))
        while (left.length > 0 && left[0]! < walk.nextOffset) {
          const offset = left.shift()!;
          if (walk.seek(offset)?.offset !== offset) removed.push(offset);
        }
      if (left[0] === from) left.shift();
    }
    return removed;
  }

  /** Finds the local replica of a partition, even if its topic is deleted. */
  #replicaOf(place: { readonly topicId: string; readonly partition: number }): Partition {
    const { replicas } = this.#deps;
    const topic = replicas.image.topics.get(place.topicId as TopicId);
    if (topic && awaitsRestore(replicas.image, topic))
      throw new ApiError(Errors.LEADER_NOT_AVAILABLE, `${topic.name} is being restored`);
    const replica = topic && replicas.partition(topic.name, place.partition);
    if (replica?.topicId !== place.topicId) throw new ApiError(Errors.NOT_LEADER_OR_FOLLOWER);
    return replica;
  }
}
