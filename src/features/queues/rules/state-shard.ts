import { ByteReader, CorruptError } from '../../../base/codec/reader.ts';
import { ByteWriter } from '../../../base/codec/writer.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import { FIXED_BYTES } from '../../../base/model/fixed-costs.ts';
import { PersistentMap } from '../../../base/model/persistent-map.ts';
import type {
  FindBusyKeysRequest,
  FindBusyKeysResponse,
  LoadQueueStateRequest,
  LoadQueueStateResponse,
  QueueLeader,
  SaveQueueStateRequest,
} from '../../../base/rpc/generated/varve/internal/v1/queue_state.ts';
import type { WriteResult } from '../../../core/coordinator/coordinator-runtime.ts';
import type { PartitionedShard } from '../../../core/coordinator/partition-shard.ts';
import type { ShardWeight } from '../../../core/coordinator/shard-memory.ts';
import type { EpochStart } from './epoch-history.ts';
import { decodeJobs } from './job-chunks.ts';
import { WEIGHTS } from './weights.ts';

/** Who may write the state of a partition, and how far its jobs have been handed out. */
interface Head {
  readonly leaderEpoch: number;
  readonly stateEpoch: number;
  readonly serial: number;
  /** The epoch of the start in the metadata from which the state has grown. */
  readonly startEpoch: number;
  readonly nextOffset: number;
  readonly epochs: readonly EpochStart[];
}

interface StoredPartition {
  /** Compaction may leave chunks before their head. */
  readonly head: Head | undefined;
  readonly chunks: PersistentMap<number, Uint8Array>;
}

/** The states of partitions, by `QUEUE_ID/TOPIC_ID/PARTITION`. */
export type QueueStates = PersistentMap<string, StoredPartition>;

/** Null deletes the head or chunk. */
export type StateRecord =
  | { readonly place: string; readonly head: Head | null }
  | { readonly place: string; readonly index: number; readonly jobs: Uint8Array | null };

const FORMAT = 1;
const MAX_LISTED_KEYS = 10_000;
const FIRST: Head = {
  leaderEpoch: -1,
  stateEpoch: 0,
  serial: 0,
  startEpoch: 0,
  nextOffset: 0,
  epochs: [],
};
const NOTHING: StoredPartition = { head: undefined, chunks: new PersistentMap() };

const placeOf = ({ queueId, topicId, partition }: Omit<QueueLeader, 'leaderEpoch'>): string =>
  `${queueId}/${topicId}/${partition}`;

/**
 * Raises the state epoch, so that no earlier writer can save any more. A newer start replaces the
 * state, and any start counts if there is none.
 *
 * @throws ApiError FENCED_LEADER_EPOCH here and below
 */
export function loadState(
  states: QueueStates,
  { leader, startEpoch, start }: LoadQueueStateRequest,
): WriteResult<StateRecord, LoadQueueStateResponse> {
  const place = placeOf(leader!);
  const { head: before = FIRST, chunks } = states.get(place) ?? NOTHING;
  const { leaderEpoch } = leader!;
  if (leaderEpoch < before.leaderEpoch) throw fenced();
  const head = { ...before, leaderEpoch, stateEpoch: before.stateEpoch + 1, serial: 0 };
  if (start !== undefined && (before === FIRST || startEpoch > before.startEpoch)) {
    const { nextOffset, epochs } = start;
    const removed = Array.from(chunks.keys(), (index) => ({ place, index, jobs: null }));
    return {
      records: [{ place, head: { ...head, startEpoch, nextOffset, epochs } }, ...removed],
      response: { stateEpoch: head.stateEpoch, progress: { nextOffset, epochs, chunks: [] } },
    };
  }
  const { stateEpoch, nextOffset, epochs } = head;
  const all = Array.from(chunks, ([index, jobs]) => ({ index, jobs }));
  return {
    records: [{ place, head }],
    response: { stateEpoch, progress: { nextOffset, epochs, chunks: all } },
  };
}

export function saveState(
  states: QueueStates,
  { leader, stateEpoch, serial, progress }: SaveQueueStateRequest,
): StateRecord[] {
  const place = placeOf(leader!);
  const { head = FIRST, chunks: stored } = states.get(place) ?? NOTHING;
  if (leader!.leaderEpoch !== head.leaderEpoch || stateEpoch !== head.stateEpoch) throw fenced();
  // A later save has overtaken this one, and had its changes.
  if (serial <= head.serial) return [];
  const { nextOffset, epochs, chunks } = progress!;
  return [
    { place, head: { ...head, serial, nextOffset, epochs } },
    ...chunks
      .filter(({ index, jobs }) => jobs.length > 0 || stored.has(index))
      // The copy keeps no message in memory.
      .map(({ index, jobs }) => ({ place, index, jobs: jobs.length > 0 ? copy(jobs) : null })),
  ];
}

export function findBusyKeys(
  states: QueueStates,
  { queueId, topicId, ends, ordersKeys, startEpochs }: FindBusyKeysRequest,
): FindBusyKeysResponse {
  const unknown = { isKnown: false, isComplete: false, keyHashes: [] };
  const stored = ends.map((_, partition) => states.get(placeOf({ queueId, topicId, partition })));
  if (stored.some((each, at) => (each?.head?.nextOffset ?? 0) < ends[at]!)) return unknown;
  if (stored.some((each, at) => (each?.head?.startEpoch ?? 0) < startEpochs[at]!)) return unknown;
  const keyHashes: number[] = [];
  const chunks = stored.flatMap((each, at) =>
    Array.from(each?.chunks ?? [], ([index, jobs]) => ({ index, jobs, end: ends[at]! })),
  );
  let isComplete = true;
  for (const chunk of chunks) {
    for (const job of decodeJobs(chunk)) {
      if (job.offset >= chunk.end) continue;
      const keyHash = job.keyHash ?? job.startedKeyHash;
      if (keyHash === undefined) isComplete = false;
      else keyHashes.push(keyHash);
    }
    if (keyHashes.length > MAX_LISTED_KEYS) return { ...unknown, isKnown: !ordersKeys };
  }
  return { isKnown: true, isComplete, keyHashes };
}

function growth(before: QueueStates, after: QueueStates): ShardWeight {
  let [heapBytes, offHeapBytes] = [0, 0];
  after.forEachChange(before, (_, old = NOTHING, now = NOTHING) => {
    heapBytes += (Number(old === NOTHING) - Number(now === NOTHING)) * FIXED_BYTES.storedPartition;
    heapBytes += (now.chunks.size - old.chunks.size) * WEIGHTS.storedChunk;
    now.chunks.forEachChange(old.chunks, (_, oldJobs, jobs) => {
      offHeapBytes += (jobs?.length ?? 0) - (oldJobs?.length ?? 0);
    });
  });
  return { heapBytes, offHeapBytes };
}

export type IsGone = (queueId: number, topicId: string) => boolean;

export function isPlaceGone(place: string, isGone: IsGone): boolean {
  const [queueId, topicId] = place.split('/');
  return isGone(Number(queueId), topicId!);
}

/** Deletes the states of queues and topics that are gone, with at most `limit` records. */
export function removeStates(states: QueueStates, isGone: IsGone, limit: number): StateRecord[] {
  const records: StateRecord[] = [];
  for (const [place, { chunks }] of states) {
    if (!isPlaceGone(place, isGone)) continue;
    for (const index of chunks.keys())
      if (records.push({ place, index, jobs: null }) === limit) return records;
    if (records.push({ place, head: null }) === limit) break;
  }
  return records;
}

/**
 * The records of `__queue_state`. The key of a head is `QUEUE_ID/TOPIC_ID/PARTITION`, and its value
 * is
 *
 *     format int8 = 1 | leader epoch int32 | state epoch int64 | serial int64 | start epoch int64 | next offset int64 |
 *     epochs count int32, and of each epoch int32 | start offset int64
 *
 * The key of a chunk has `/INDEX` after that, and `job-chunks.ts` describes its value.
 */
export const stateShard: PartitionedShard<QueueStates, StateRecord> = {
  initial: new PersistentMap(),
  growth,

  replay(states, record) {
    let { head, chunks } = states.get(record.place) ?? NOTHING;
    if ('head' in record) head = record.head ?? undefined;
    else if (record.jobs === null) chunks = chunks.delete(record.index);
    else chunks = chunks.set(record.index, record.jobs);
    return head === undefined && chunks.size === 0
      ? states.delete(record.place)
      : states.set(record.place, { head, chunks });
  },

  encode: (record) =>
    'head' in record
      ? { key: Buffer.from(record.place), value: record.head && encodeHead(record.head) }
      : { key: Buffer.from(`${record.place}/${record.index}`), value: record.jobs },

  decode({ key, value }) {
    const [, place, index] = /^(\d+\/[\w-]+\/\d+)(?:\/(\d+))?$/.exec(`${Buffer.from(key)}`) ?? [];
    if (place === undefined) return undefined;
    return index === undefined
      ? { place, head: value && decodeHead(value) }
      : { place, index: Number(index), jobs: value && copy(value) };
  },
};

function encodeHead(head: Head): Uint8Array {
  const out = new ByteWriter();
  out.int8(FORMAT);
  out.int32(head.leaderEpoch);
  for (const number of [head.stateEpoch, head.serial, head.startEpoch, head.nextOffset])
    out.int64(number);
  out.int32(head.epochs.length);
  for (const { epoch, startOffset } of head.epochs) {
    out.int32(epoch);
    out.int64(startOffset);
  }
  return out.toBytes();
}

function decodeHead(bytes: Uint8Array): Head {
  const reader = new ByteReader(bytes);
  const format = reader.int8();
  if (format !== FORMAT)
    throw new CorruptError(
      `the state of a queue has format ${format}, which a newer version has written`,
    );
  return {
    leaderEpoch: reader.int32(),
    stateEpoch: reader.int64(),
    serial: reader.int64(),
    startEpoch: reader.int64(),
    nextOffset: reader.int64(),
    epochs: Array.from({ length: reader.count(reader.int32(), 12) }, () => ({
      epoch: reader.int32(),
      startOffset: reader.int64(),
    })),
  };
}

const copy = (bytes: Uint8Array): Uint8Array => new Uint8Array(bytes);

const fenced = (): ApiError =>
  new ApiError(Errors.FENCED_LEADER_EPOCH, 'another leader has loaded the state of the queue');
