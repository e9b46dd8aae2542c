import { CorruptError } from '../../codec/reader.ts';
import type { Method } from '../method.ts';
import { ProtoTables } from '../protobuf/proto-table.ts';
import { protoTypes } from '../protobuf/proto-types.ts';
import {
  boolFieldSize,
  bytesTag,
  type EntryCodec,
  entriesSize,
  integerFieldSize,
  integerTag,
  packedFieldSize,
  presentIntegerFieldSize,
  requestHeapBytes,
  textFieldSize,
} from '../protobuf/protobuf.ts';
import { MAX_ENTRIES } from './log-codecs.ts';
import type { PlainRecord } from './log-messages.ts';
import { plainRecordCodec } from './plain-record-codec.ts';

// The messages of `proto/varve/v1/queue.proto`, which documents them. Their codecs follow the rules
// of `log-codecs.ts`.

export const AcknowledgeType = {
  accept: 1,
  retry: 2,
  reject: 3,
  release: 4,
  postpone: 5,
  reserve: 6,
} as const;

/** The newest `version` of a worker. */
export const WORK_VERSION = 2;

export interface Acknowledgement {
  readonly deliveryId: number;
  readonly type: number;
  readonly error: string;
  readonly delayMs: number | undefined;
  readonly crashed: boolean;
  readonly skipped: boolean;
  readonly stack?: string | undefined;
}

export interface PartitionClaims {
  readonly topic: string;
  readonly partition: number;
  readonly lockIds: readonly number[];
}

export interface Claims {
  readonly partitions: readonly PartitionClaims[];
}

export interface Reclaim {
  readonly lockId: number;
  readonly deliveryId: number;
}

export interface WorkRequest {
  readonly queue: string;
  readonly capacity: number;
  readonly acknowledgements: readonly Acknowledgement[];
  readonly holdsSuspect: boolean;
  readonly workerId?: string;
  readonly version?: number;
  readonly lockMs?: number;
  readonly claims?: Claims | undefined;
  readonly batchSize?: number;
}

export interface DeliveredJob {
  readonly deliveryId: number;
  readonly attempt: number;
  readonly topic: string;
  readonly partition: number;
  readonly record: PlainRecord;
  readonly suspect: boolean;
  readonly maxSuspects: number;
  readonly lockId: number;
  readonly redrivePartition: number | undefined;
  readonly holdsKey: boolean;
}

export interface WorkResponse {
  readonly jobs: readonly DeliveredJob[];
  readonly confirmed: readonly number[];
  readonly lost: readonly number[];
  readonly lockMs: number;
  readonly backlog: number;
  readonly reclaims: readonly Reclaim[];
}

/** The most jobs that one stream holds. */
export const MAX_CAPACITY = 10_000;
/** The most jobs that one stream claims. */
export const MAX_CLAIMS = 50_000;
/** A new leader keeps running jobs so long. A worker needs up to 3 s to find it, if the old one hangs. */
export const GRACE_MS = 5_000;
/** The longest time for which a worker can reserve a job. */
export const MAX_RESERVE_MS = 3_600_000;

/**
 * How long a worker goes on with a job that no broker has granted it. The next job of a key must
 * find this one stopped. Any other job loses nothing by waiting for a broker that restarts.
 */
export const longestClaimMs = (lockMs: number, holdsKey: boolean): number =>
  holdsKey ? GRACE_MS - 1_000 : Math.max(lockMs, 2 * GRACE_MS);

/** The longest wait for a retry: a year. */
export const MAX_DELAY_MS: number = 366 * 24 * 3_600_000;
/** The most keys whose backlog the description of a queue has. */
export const MAX_BACKLOGS = 10;

const acknowledgementCodec: EntryCodec<Acknowledgement> = {
  size: ({ deliveryId, type, error, delayMs, crashed, skipped, stack = '' }) =>
    integerFieldSize(deliveryId) +
    integerFieldSize(type) +
    textFieldSize(error) +
    presentIntegerFieldSize(delayMs) +
    boolFieldSize(crashed) +
    boolFieldSize(skipped) +
    textFieldSize(stack),

  write(writer, { deliveryId, type, error, delayMs, crashed, skipped, stack = '' }) {
    writer.integerField(1, deliveryId);
    writer.integerField(2, type);
    writer.textField(3, error);
    writer.presentIntegerField(4, delayMs);
    writer.boolField(5, crashed);
    writer.boolField(6, skipped);
    writer.textField(7, stack);
  },

  read(reader) {
    let deliveryId = 0;
    let type = 0;
    let error = '';
    let delayMs: number | undefined;
    let crashed = false;
    let skipped = false;
    let stack = '';
    while (reader.hasMore) {
      const tag = reader.tag();
      if (tag === integerTag(1)) deliveryId = reader.int64();
      else if (tag === integerTag(2)) type = reader.int32();
      else if (tag === bytesTag(3)) error = reader.text();
      else if (tag === integerTag(4)) delayMs = reader.int64();
      else if (tag === integerTag(5)) crashed = reader.bool();
      else if (tag === integerTag(6)) skipped = reader.bool();
      else if (tag === bytesTag(7)) stack = reader.text();
      else reader.skip(tag);
    }
    return { deliveryId, type, error, delayMs, crashed, skipped, stack };
  },
};

const partitionClaimsCodec: EntryCodec<PartitionClaims> = {
  size: ({ topic, partition, lockIds }) =>
    textFieldSize(topic) + integerFieldSize(partition) + packedFieldSize(lockIds),

  write(writer, { topic, partition, lockIds }) {
    writer.textField(1, topic);
    writer.integerField(2, partition);
    writer.packedField(3, lockIds);
  },

  read(reader) {
    const claims = { topic: '', partition: 0, lockIds: [] };
    while (reader.hasMore) {
      const tag = reader.tag();
      if (tag === bytesTag(1)) claims.topic = reader.name();
      else if (tag === integerTag(2)) claims.partition = reader.int32();
      else if (tag >>> 3 === 3) reader.int64s(tag, claims.lockIds, MAX_CLAIMS);
      else reader.skip(tag);
    }
    return claims;
  },
};

/** Written by hand for its limit, which spans the lists of all partitions. */
const claimsCodec: EntryCodec<Claims> = {
  size: ({ partitions }) => entriesSize(partitionClaimsCodec, partitions),

  write: (writer, { partitions }) => writer.entries(1, partitionClaimsCodec, partitions),

  read(reader) {
    const partitions: PartitionClaims[] = [];
    for (let count = 0; reader.hasMore;) {
      const tag = reader.tag();
      if (tag !== bytesTag(1)) {
        reader.skip(tag);
        continue;
      }
      partitions.push(reader.entry(partitionClaimsCodec));
      count += Math.max(1, partitions.at(-1)!.lockIds.length);
      if (count > MAX_CLAIMS)
        throw new CorruptError(`a worker claims more than ${MAX_CLAIMS} jobs`);
    }
    return { partitions };
  },
};

const NO_RECORD: PlainRecord = {
  key: undefined,
  value: undefined,
  headers: [],
  timestampMs: 0,
  offset: 0,
};

const jobCodec: EntryCodec<DeliveredJob> = {
  size: (job) =>
    integerFieldSize(job.deliveryId) +
    integerFieldSize(job.attempt) +
    textFieldSize(job.topic) +
    integerFieldSize(job.partition) +
    entriesSize(plainRecordCodec, [job.record]) +
    boolFieldSize(job.suspect) +
    integerFieldSize(job.maxSuspects) +
    integerFieldSize(job.lockId) +
    presentIntegerFieldSize(job.redrivePartition) +
    boolFieldSize(job.holdsKey),

  write(writer, job) {
    writer.integerField(1, job.deliveryId);
    writer.integerField(2, job.attempt);
    writer.textField(3, job.topic);
    writer.integerField(4, job.partition);
    writer.entries(5, plainRecordCodec, [job.record]);
    writer.boolField(6, job.suspect);
    writer.integerField(7, job.maxSuspects);
    writer.integerField(8, job.lockId);
    writer.presentIntegerField(9, job.redrivePartition);
    writer.boolField(10, job.holdsKey);
  },

  read(reader) {
    const job = {
      deliveryId: 0,
      attempt: 0,
      topic: '',
      partition: 0,
      record: NO_RECORD,
      suspect: false,
      maxSuspects: 0,
      lockId: 0,
      redrivePartition: undefined as number | undefined,
      holdsKey: false,
    };
    while (reader.hasMore) {
      const tag = reader.tag();
      if (tag === integerTag(1)) job.deliveryId = reader.int64();
      else if (tag === integerTag(2)) job.attempt = reader.int32();
      else if (tag === bytesTag(3)) job.topic = reader.name();
      else if (tag === integerTag(4)) job.partition = reader.int32();
      else if (tag === bytesTag(5)) job.record = reader.entry(plainRecordCodec);
      else if (tag === integerTag(6)) job.suspect = reader.bool();
      else if (tag === integerTag(7)) job.maxSuspects = reader.int32();
      else if (tag === integerTag(8)) job.lockId = reader.int64();
      else if (tag === integerTag(9)) job.redrivePartition = reader.int32();
      else if (tag === integerTag(10)) job.holdsKey = reader.bool();
      else reader.skip(tag);
    }
    return job;
  },
};

const tables = new ProtoTables(protoTypes('varve/v1/queue.proto', 'varve.v1'), {
  Acknowledgement: acknowledgementCodec,
  Claims: claimsCodec,
  Job: jobCodec,
});

/** The stream of `varve.v1.QueueService`. */
export const workMethod: Method<WorkRequest, WorkResponse> = {
  path: '/varve.v1.QueueService/Work',
  request: tables.codec('WorkRequest', {
    max: { acknowledgements: MAX_ENTRIES },
    heapBytes: requestHeapBytes,
  }),
  response: tables.codec('WorkResponse'),
};
