import { CorruptError } from '../../codec/reader.ts';
import type { MessageCodec, Method } from '../method.ts';
import {
  boolFieldSize,
  bytesTag,
  type EntryCodec,
  entriesSize,
  integerFieldSize,
  integerTag,
  ProtobufReader,
  ProtobufWriter,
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

export const AcknowledgeType = { accept: 1, retry: 2, reject: 3, release: 4 } as const;

export interface Acknowledgement {
  readonly deliveryId: number;
  readonly type: number;
  readonly error: string;
  readonly delayMs: number | undefined;
}

export interface WorkRequest {
  readonly queue: string;
  readonly capacity: number;
  readonly acknowledgements: readonly Acknowledgement[];
  readonly holdsSuspect: boolean;
}

export interface DeliveredJob {
  readonly deliveryId: number;
  readonly attempt: number;
  readonly topic: string;
  readonly partition: number;
  readonly record: PlainRecord;
  readonly suspect: boolean;
}

export interface WorkResponse {
  readonly jobs: readonly DeliveredJob[];
  readonly confirmed: readonly number[];
  readonly lost: readonly number[];
}

/** The most jobs that one stream holds. */
export const MAX_CAPACITY = 10_000;
/** The longest wait for a retry: a year. */
export const MAX_DELAY_MS: number = 366 * 24 * 3_600_000;

const acknowledgementCodec: EntryCodec<Acknowledgement> = {
  size: ({ deliveryId, type, error, delayMs }) =>
    integerFieldSize(deliveryId) +
    integerFieldSize(type) +
    textFieldSize(error) +
    presentIntegerFieldSize(delayMs),

  write(writer, { deliveryId, type, error, delayMs }) {
    writer.integerField(1, deliveryId);
    writer.integerField(2, type);
    writer.textField(3, error);
    writer.presentIntegerField(4, delayMs);
  },

  read(reader) {
    let deliveryId = 0;
    let type = 0;
    let error = '';
    let delayMs: number | undefined;
    while (reader.hasMore) {
      const tag = reader.tag();
      if (tag === integerTag(1)) deliveryId = reader.int64();
      else if (tag === integerTag(2)) type = reader.int32();
      else if (tag === bytesTag(3)) error = reader.text();
      else if (tag === integerTag(4)) delayMs = reader.int64();
      else reader.skip(tag);
    }
    return { deliveryId, type, error, delayMs };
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
    boolFieldSize(job.suspect),

  write(writer, job) {
    writer.integerField(1, job.deliveryId);
    writer.integerField(2, job.attempt);
    writer.textField(3, job.topic);
    writer.integerField(4, job.partition);
    writer.entries(5, plainRecordCodec, [job.record]);
    writer.boolField(6, job.suspect);
  },

  read(reader) {
    const job = {
      deliveryId: 0,
      attempt: 0,
      topic: '',
      partition: 0,
      record: NO_RECORD,
      suspect: false,
    };
    while (reader.hasMore) {
      const tag = reader.tag();
      if (tag === integerTag(1)) job.deliveryId = reader.int64();
      else if (tag === integerTag(2)) job.attempt = reader.int32();
      else if (tag === bytesTag(3)) job.topic = reader.name();
      else if (tag === integerTag(4)) job.partition = reader.int32();
      else if (tag === bytesTag(5)) job.record = reader.entry(plainRecordCodec);
      else if (tag === integerTag(6)) job.suspect = reader.bool();
      else reader.skip(tag);
    }
    return job;
  },
};

const requestCodec: MessageCodec<WorkRequest> = {
  encode({ queue, capacity, acknowledgements, holdsSuspect }) {
    const writer = new ProtobufWriter(
      textFieldSize(queue) +
        integerFieldSize(capacity) +
        boolFieldSize(holdsSuspect) +
        entriesSize(acknowledgementCodec, acknowledgements),
    );
    writer.textField(1, queue);
    writer.integerField(2, capacity);
    writer.entries(3, acknowledgementCodec, acknowledgements);
    writer.boolField(4, holdsSuspect);
    return writer.finish();
  },

  decode(bytes) {
    const reader = new ProtobufReader(bytes, requestHeapBytes(bytes.length));
    const request = {
      queue: '',
      capacity: 0,
      acknowledgements: [] as Acknowledgement[],
      holdsSuspect: false,
    };
    while (reader.hasMore) {
      const tag = reader.tag();
      if (tag === bytesTag(1)) request.queue = reader.text();
      else if (tag === integerTag(2)) request.capacity = reader.int32();
      else if (tag === integerTag(4)) request.holdsSuspect = reader.bool();
      else if (tag !== bytesTag(3)) reader.skip(tag);
      else if (request.acknowledgements.push(reader.entry(acknowledgementCodec)) > MAX_ENTRIES)
        throw new CorruptError(`a message has more than ${MAX_ENTRIES} acknowledgements`);
    }
    return request;
  },
};

const responseCodec: MessageCodec<WorkResponse> = {
  encode({ jobs, confirmed, lost }) {
    const writer = new ProtobufWriter(
      entriesSize(jobCodec, jobs) + packedFieldSize(confirmed) + packedFieldSize(lost),
    );
    writer.entries(1, jobCodec, jobs);
    writer.packedField(2, confirmed);
    writer.packedField(3, lost);
    return writer.finish();
  },

  decode(bytes) {
    const reader = new ProtobufReader(bytes);
    const response = { jobs: [] as DeliveredJob[], confirmed: [], lost: [] };
    while (reader.hasMore) {
      const tag = reader.tag();
      if (tag === bytesTag(1)) response.jobs.push(reader.entry(jobCodec));
      else if (tag >>> 3 === 2) reader.int64s(tag, response.confirmed);
      else if (tag >>> 3 === 3) reader.int64s(tag, response.lost);
      else reader.skip(tag);
    }
    return response;
  },
};

/** The stream of `varve.v1.QueueService`. */
export const workMethod: Method<WorkRequest, WorkResponse> = {
  path: '/varve.v1.QueueService/Work',
  request: requestCodec,
  response: responseCodec,
};
