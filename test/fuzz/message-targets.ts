import { batchOf } from '../../src/api/grpc/plain-records.ts';
import { Compression } from '../../src/base/codec/compression.ts';
import { CorruptError } from '../../src/base/codec/reader.ts';
import { ApiError } from '../../src/base/model/errors.ts';
import { keyMethods } from '../../src/base/rpc/api/key-service.ts';
import { fetchMethod, produceMethod } from '../../src/base/rpc/api/log-service.ts';
import { workMethod } from '../../src/base/rpc/api/queue-service.ts';
import { adminMethods } from '../../src/base/rpc/api/services.ts';
import type { ProduceRequest } from '../../src/base/rpc/generated/varve/v1/log.codec.ts';
import { AcknowledgeType } from '../../src/base/rpc/generated/varve/v1/queue.codec.ts';
import type { MessageCodec } from '../../src/base/rpc/method.ts';
import { BatchBuilder } from '../../src/core/records/batch-builder.ts';
import type { Target } from './target.ts';

const text = new TextEncoder();
const none = new Uint8Array(0);
const topicId = new Uint8Array(16).fill(7);
const error = { code: 3, name: 'UNKNOWN_TOPIC_OR_PARTITION', retriable: true, message: 'no “x”' };
const plainRecord = {
  key: text.encode('k'),
  value: text.encode('value'),
  headers: [{ key: 'h', value: undefined }],
  timestampMs: 1_700_000_000_000,
  offset: 0,
};
const bare = { key: undefined, value: undefined, headers: [], timestampMs: 0, offset: 0 };

function records(): Uint8Array {
  const builder = new BatchBuilder({ compression: Compression.none });
  builder.append({ key: null, value: text.encode('v'), headers: [], timestampMs: 1 });
  return builder.build().slice();
}

/** Requests as clients send them. */
export const produceRequests: readonly ProduceRequest[] = [
  {
    correlationId: 1,
    acks: 1,
    timeoutMs: 30_000,
    partitions: [
      { topic: 'orders', partition: 0, topicId, records: records() },
      { topic: 'orders', partition: 1, topicId: none, records: records() },
    ],
  },
  {
    correlationId: 2,
    acks: 2,
    timeoutMs: 0,
    partitions: [
      {
        topic: 'orders',
        partition: 0,
        topicId: none,
        records: none,
        plainRecords: [plainRecord, bare],
      },
    ],
  },
];

/** What the gRPC API makes of plain records. */
function useProduceRequest({ partitions }: ProduceRequest): void {
  for (const { plainRecords } of partitions) {
    if (plainRecords !== undefined && plainRecords.length > 0) batchOf(plainRecords, 1);
  }
}

interface Messages<T> {
  readonly codec: MessageCodec<T>;
  readonly messages: readonly T[];
  readonly use?: (message: T) => void;
}

export function messageTarget<T>(name: string, weight: number, of: Messages<T>): Target {
  const { codec, messages, use } = of;
  return {
    name,
    weight,
    corpus: messages.map((message) => codec.encode(message)),
    run: (bytes) => {
      const message = codec.decode(bytes);
      use?.(message);
      // What was understood can be written.
      if (use === undefined) codec.encode(message);
    },
    refuses: (thrown) => thrown instanceof CorruptError || thrown instanceof ApiError,
  };
}

const position = { topic: 'orders', partition: 0, topicId, offset: 5, leaderEpoch: 1 };

const logMessages: readonly Target[] = [
  messageTarget('ProduceRequest', 8, {
    codec: produceMethod.request,
    messages: produceRequests,
    use: useProduceRequest,
  }),
  messageTarget('ProduceResponse', 4, {
    codec: produceMethod.response,
    messages: [
      {
        correlationId: 1,
        creditBytes: 100,
        partitions: [
          {
            topic: 'orders',
            partition: 1,
            error,
            baseOffset: 2 ** 40,
            logAppendTimeMs: -1,
            logStartOffset: 0,
            leaderId: 1,
            leaderEpoch: 3,
          },
        ],
      },
    ],
  }),
  messageTarget('FetchRequest', 8, {
    codec: fetchMethod.request,
    messages: [
      {
        correlationId: 1,
        creditBytes: 1_000_000,
        isolationLevel: 1,
        maxPartitionBytes: 1000,
        positions: [position, { ...position, partition: 1, topicId: none, leaderEpoch: -1 }],
        stops: [{ topic: 'orders', partition: 2 }],
        plainRecords: true,
      },
    ],
  }),
  messageTarget('FetchResponse', 4, {
    codec: fetchMethod.response,
    messages: [
      {
        partitions: [
          {
            topic: 'orders',
            partition: 0,
            correlationId: 1,
            error,
            highWatermark: 9,
            lastStableOffset: 9,
            logStartOffset: 0,
            records: [records()],
            plainRecords: [plainRecord],
          },
        ],
      },
    ],
  }),
];

/** A request of every method of administration, and a few answers with much in them. */
const adminMessages: readonly Target[] = [
  adminTarget('CreateTopics', adminMethods.createTopics.request, [
    {
      validateOnly: true,
      topics: [
        { name: 'a', partitionCount: 3, replicationFactor: 1, configs: { 'retention.ms': '1' } },
      ],
    },
  ]),
  adminTarget('DeleteTopics', adminMethods.deleteTopics.request, [{ names: ['a', 'b'] }]),
  adminTarget('CreatePartitions', adminMethods.createPartitions.request, [
    { topics: [{ name: 'a', totalCount: 4 }], validateOnly: false },
  ]),
  adminTarget('DescribeTopics', adminMethods.describeTopics.request, [{ names: ['a', 'ü'] }]),
  adminTarget('DescribeConfigs', adminMethods.describeConfigs.request, [{ topics: ['a'] }]),
  adminTarget('AlterConfigs', adminMethods.alterConfigs.request, [
    {
      topics: [{ name: 'a', set: { k: 'v', __proto__x: 'y' }, unset: ['z'] }],
      validateOnly: false,
    },
  ]),
  adminTarget('ListOffsets', adminMethods.listOffsets.request, [
    {
      partitions: [
        { topic: 'a', partition: 0, timestampMs: 5 },
        { topic: 'a', partition: 1, earliest: true },
      ],
      readCommitted: false,
    },
  ]),
  adminTarget('DeleteRecords', adminMethods.deleteRecords.request, [
    { partitions: [{ topic: 'a', partition: 0, beforeOffset: 2 ** 40 }] },
  ]),
  adminTarget('DescribeTopics answer', adminMethods.describeTopics.response, [
    {
      topics: [
        {
          name: 'a',
          topicId: 'AAAAAAAAAAAAAAAAAAAAAQ',
          internal: false,
          partitions: [
            { partition: 0, leaderId: 1, leaderEpoch: 2, replicaIds: [1, 2], isrIds: [1] },
          ],
        },
      ],
      brokers: [{ nodeId: 1, host: 'h', port: 1, rack: '' }],
    },
  ]),
];

function adminTarget<T>(name: string, codec: MessageCodec<T>, messages: readonly T[]): Target {
  return messageTarget(name, 1, { codec, messages });
}

/** The live fuzzer makes this topic, with a key index. */
export const FUZZED_EVENTS = 'events';

const keyItem = { correlationId: 1, topic: FUZZED_EVENTS, topicId: '', partition: 0 };
const key = text.encode('k');
const keyRecord = { ...plainRecord, key };
const keyAppend = { ...keyItem, id: '', timeoutMs: 0, records: [keyRecord], conditions: [] };
const keyRead = {
  ...keyItem,
  key,
  backwards: false,
  limit: 0,
  stale: false,
  maxWaitMs: 0,
  appendId: '',
};

const keyMessages: readonly Target[] = [
  messageTarget('AppendRequest', 4, {
    codec: keyMethods.append.request,
    messages: [
      { appends: [keyAppend] },
      {
        appends: [
          { ...keyAppend, id: 'one', conditions: [{ key, version: 0 }, { key: none }] },
          { ...keyAppend, timeoutMs: 100, records: [keyRecord, { ...bare, key: none }] },
          { ...keyAppend, topicId: 'AAAAAAAAAAAAAAAAAAAAAQ' },
        ],
      },
    ],
  }),
  messageTarget('ReadKeyRequest', 4, {
    codec: keyMethods.readKey.request,
    messages: [
      { reads: [{ ...keyRead, limit: 3, appendId: 'one' }] },
      {
        reads: [
          { ...keyRead, after: 0, before: 2 ** 40, backwards: true, limit: 10 },
          { ...keyRead, key: none, after: 2 ** 40, stale: true, maxWaitMs: 20 },
        ],
      },
    ],
  }),
];

/** The live fuzzer makes this queue, and a topic of that name with jobs. */
export const FUZZED_QUEUE = 'jobs';

const { unspecified: _, ...validTypes } = AcknowledgeType;
const acknowledgements = Object.values(validTypes).map((type, at) => ({
  deliveryId: at + 1,
  type,
  ...(type === AcknowledgeType.retry
    ? { error: 'no “x”', delayMs: 5 }
    : { error: '', delayMs: undefined }),
}));

const queueMessages: readonly Target[] = [
  messageTarget('WorkRequest', 4, {
    codec: workMethod.request,
    messages: [
      { queue: FUZZED_QUEUE, capacity: 10, acknowledgements: [] },
      { queue: FUZZED_QUEUE, capacity: 4, acknowledgements },
      {
        queue: FUZZED_QUEUE,
        capacity: 1,
        acknowledgements,
        workerId: 'w',
        version: 2,
        takesRuns: true,
        accepted: [2, 3],
        lockMs: 1000,
        claims: { partitions: [{ topic: 'orders', partition: 0, lockIds: [7, 2 ** 47] }] },
      },
    ],
  }),
  messageTarget('WorkResponse', 2, {
    codec: workMethod.response,
    messages: [
      {
        jobs: [
          {
            deliveryId: 5,
            attempt: 2,
            topic: 'orders',
            partition: 1,
            record: plainRecord,
            maxSuspects: 3,
            lockId: 2 ** 47,
          },
        ],
        lockMs: 1000,
        backlog: 1,
        reclaims: [{ lockId: 7, deliveryId: 6 }],
        confirmed: [1, 2 ** 40],
        lost: [3],
      },
    ],
  }),
];

export const messageTargets: readonly Target[] = [
  ...[...logMessages, ...adminMessages],
  ...[...keyMessages, ...queueMessages],
];
