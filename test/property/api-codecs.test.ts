import * as fc from 'fast-check';
import protobuf from 'protobufjs';
import { describe, expect, test } from 'vitest';
import { CorruptError } from '../../src/base/codec/reader.ts';
import { keyMethods } from '../../src/base/rpc/api/key-service.ts';
import { fetchMethod, produceMethod } from '../../src/base/rpc/api/log-service.ts';
import { MAX_ENTRIES } from '../../src/base/rpc/api/message-limits.ts';
import { workMethod } from '../../src/base/rpc/api/queue-service.ts';
import { recordMethods } from '../../src/base/rpc/api/record-service.ts';
import { scheduleMethod } from '../../src/base/rpc/api/schedule-service.ts';
import type { MessageCodec } from '../../src/base/rpc/method.ts';
import { EncodedEntries } from '../../src/base/rpc/protobuf/encoded-entries.ts';
import { effort } from '../support/effort.ts';
import { loadProto } from '../support/load-proto.ts';

/** The codecs of src/base/rpc/api against protobufjs, on messages of every kind and on bytes of none. */
const roots = {
  log: loadProto('varve/v1/log.proto'),
  key: loadProto('varve/v1/key.proto'),
  queue: loadProto('varve/v1/queue.proto'),
  schedule: loadProto('varve/v1/schedule.proto'),
  records: loadProto('varve/records/v1/records.proto'),
};

const text = fc.oneof(
  fc.string(),
  fc.string({ unit: 'binary' }),
  fc.constantFrom('orders', 'öffnung'),
);
const int32 = fc.oneof(fc.integer(), fc.constantFrom(-1, 0, 1, 127, 128, 2 ** 31 - 1, -(2 ** 31)));
const int64 = fc.oneof(
  fc.maxSafeInteger(),
  fc.constantFrom(-1, 0, 1, 2 ** 32, 2 ** 35, -(2 ** 32), 2 ** 53 - 1, -(2 ** 53) + 1),
);
const bytes = fc.uint8Array({ maxLength: 300 });
const topicId = fc.oneof(
  fc.constant(new Uint8Array(0)),
  fc.uint8Array({ minLength: 16, maxLength: 16 }),
);
const error = fc.option(
  fc.record({
    code: int32,
    name: text,
    retriable: fc.boolean(),
    message: text,
    reason: fc.constantFrom(undefined, 'unconfirmed'),
  }),
  { nil: undefined },
);
const some = <T>(entry: fc.Arbitrary<T>): fc.Arbitrary<T[]> => fc.array(entry, { maxLength: 5 });

/** Of an optional field: -1 is "not set". */
const leaderEpoch = fc.integer({ min: -1 });
const optionalBytes = fc.option(bytes, { nil: undefined });
const recordFields = {
  key: optionalBytes,
  value: optionalBytes,
  headers: some(fc.record({ key: text, value: optionalBytes })),
  timestampMs: int64,
};
const plainRecord = fc.record({ ...recordFields, offset: int64 });
const readRecords = some(
  fc.record({
    ...recordFields,
    offset: int64,
    topic: text,
    partition: int32,
    attempt: int32,
    jobId: int64,
  }),
);
const response = { cursor: text, warnings: some(fc.string({ minLength: 1 })) };
const plainRecords = some(plainRecord);

const version = fc.option(int64, { nil: undefined });
const keyItem = { correlationId: int32, topic: text, topicId: text, partition: int32 };
const keyVersions = some(fc.record({ key: bytes, version }));
const keyRecords = plainRecords.map((records) =>
  records.map((record) => ({ ...record, key: record.key ?? new Uint8Array(0) })),
);

interface Kind {
  readonly name: string;
  // biome-ignore lint/suspicious/noExplicitAny: the codecs are tested alike
  readonly codec: MessageCodec<any>;
  // biome-ignore lint/suspicious/noExplicitAny: the codecs are tested alike
  readonly message: fc.Arbitrary<any>;
}

const kinds: Kind[] = [
  {
    name: 'ProduceRequest',
    codec: produceMethod.request,
    message: fc.record({
      correlationId: int64,
      acks: fc.constantFrom(0, 1, 2, 3, -1),
      timeoutMs: int32,
      partitions: some(
        fc.record({
          topic: text,
          partition: int32,
          topicId,
          records: bytes,
          plainRecords,
          partitionCount: int32,
        }),
      ),
    }),
  },
  {
    name: 'ProduceResponse',
    codec: produceMethod.response,
    message: fc.record({
      correlationId: int64,
      creditBytes: int64,
      partitions: some(
        fc.record({
          topic: text,
          partition: int32,
          error,
          baseOffset: int64,
          logAppendTimeMs: int64,
          logStartOffset: int64,
          leaderId: int32,
          leaderEpoch: int32,
        }),
      ),
    }),
  },
  {
    name: 'FetchRequest',
    codec: fetchMethod.request,
    message: fc.record({
      correlationId: int64,
      creditBytes: int64,
      isolationLevel: fc.constantFrom(0, 1, 2),
      maxPartitionBytes: int32,
      positions: some(
        fc.record({
          topic: text,
          partition: int32,
          topicId,
          offset: int64,
          leaderEpoch,
          lastEpoch: leaderEpoch,
          clientRack: text,
        }),
      ),
      stops: some(fc.record({ topic: text, partition: int32 })),
      plainRecords: fc.boolean(),
      announceAboveBytes: int32,
      sendAnnounced: fc.boolean(),
      pullAboveBytes: int32,
      windowBytes: int64,
      windowUpdates: some(fc.record({ topic: text, partition: int32, bytes: int64 })),
    }),
  },
  {
    name: 'FetchResponse',
    codec: fetchMethod.response,
    message: fc.record({
      partitions: some(
        fc.record({
          topic: text,
          partition: int32,
          correlationId: int64,
          error,
          highWatermark: int64,
          lastStableOffset: int64,
          logStartOffset: int64,
          records: fc.array(bytes, { maxLength: 3 }),
          plainRecords,
          resumeOffset: fc.maxSafeNat(),
          preferredReplicaId: fc.nat(),
          nextOffset: fc.maxSafeNat(),
          chargedBytes: int64,
          announcedBytes: int32,
          hasWindow: fc.boolean(),
          tombstonesFrom: fc.maxSafeNat(),
          compactedTo: fc.maxSafeNat(),
        }),
      ),
    }),
  },
  {
    name: 'AppendRequest',
    codec: keyMethods.append.request,
    message: fc.record({
      appends: some(
        fc.record({
          ...keyItem,
          id: text,
          records: keyRecords,
          conditions: keyVersions,
          ifFinished: fc.boolean(),
          timeoutMs: int32,
        }),
      ),
    }),
  },
  {
    name: 'AppendResponse',
    codec: keyMethods.append.response,
    message: fc.record({
      appends: some(
        fc.record({
          correlationId: int32,
          error,
          versions: keyVersions,
          conflicts: keyVersions,
          duplicate: fc.boolean(),
          endOffset: int64,
          timestampMs: version,
        }),
      ),
    }),
  },
  {
    name: 'ReadKeyRequest',
    codec: keyMethods.readKey.request,
    message: fc.record({
      reads: some(
        fc.record({
          ...keyItem,
          key: bytes,
          after: version,
          before: version,
          backwards: fc.boolean(),
          limit: int32,
          stale: fc.boolean(),
          maxWaitMs: int32,
          appendId: text,
          announceAboveBytes: fc.option(int32, { nil: undefined }),
        }),
      ),
      withdrawn: some(fc.record({ correlationId: int32 })),
    }),
  },
  {
    name: 'ReadKeyResponse',
    codec: keyMethods.readKey.response,
    message: fc.record({
      reads: some(
        fc.record({
          correlationId: int32,
          error,
          records: keyRecords,
          version,
          more: fc.boolean(),
          appendVersion: version,
          erasedVersion: version,
          announcedBytes: fc.option(int32, { nil: undefined }),
        }),
      ),
    }),
  },
  {
    name: 'WorkRequest',
    codec: workMethod.request,
    message: fc.record({
      queue: text,
      capacity: int32,
      holdsSuspect: fc.boolean(),
      acknowledgements: some(
        fc.record({
          deliveryId: int64,
          type: fc.nat(5),
          error: text,
          delayMs: version,
          crashed: fc.boolean(),
          skipped: fc.boolean(),
          stack: text,
        }),
      ),
      workerId: text,
      version: int32,
      lockMs: int64,
      batchSize: int32,
      takesRuns: fc.boolean(),
      accepted: some(int64),
      claims: fc.option(
        fc.record({
          partitions: some(fc.record({ topic: text, partition: int32, lockIds: some(int64) })),
        }),
        { nil: undefined },
      ),
    }),
  },
  {
    name: 'ScheduleRequest',
    codec: scheduleMethod.request,
    message: fc.record({
      topic: text,
      topicId,
      producerId: version,
      serial: int32,
      fingerprint: version,
      restoreEpoch: version,
      entries: some(
        fc.record({
          id: text,
          cancel: fc.boolean(),
          atMs: int64,
          delayMs: int64,
          partition: fc.option(int32, { nil: undefined }),
          key: optionalBytes,
          value: optionalBytes,
          headers: some(fc.record({ key: text, value: optionalBytes })),
          repeat: fc.option(
            fc.record({
              cron: text,
              timeZone: text,
              everyMs: int64,
              latestOnly: fc.constantFrom(undefined, false, true),
            }),
            {
              nil: undefined,
            },
          ),
        }),
      ),
    }),
  },
  {
    name: 'WorkResponse',
    codec: workMethod.response,
    message: fc.record({
      jobs: some(
        fc.record({
          deliveryId: int64,
          attempt: int32,
          topic: text,
          partition: int32,
          record: plainRecord,
          suspect: fc.boolean(),
          maxSuspects: int32,
          lockId: int64,
          holdsKey: fc.boolean(),
          redrivePartition: fc.option(int32, { nil: undefined }),
        }),
      ),
      confirmed: some(int64),
      lost: some(int64),
      lockMs: int64,
      backlog: int32,
      reclaims: some(fc.record({ lockId: int64, deliveryId: int64 })),
      runs: some(
        fc.record({
          deliveryId: int64,
          lockId: int64,
          topic: text,
          partition: int32,
          count: int32,
          records: bytes,
          baseOffset: int64,
          lastOffset: int64,
          baseTimestampMs: int64,
          appendTimeMs: version,
        }),
      ),
    }),
  },
  {
    name: 'SendRequest',
    codec: recordMethods.send.request,
    message: fc.record({
      topic: text,
      id: text,
      records: some(
        fc.record({
          ...recordFields,
          partition: fc.option(int32, { nil: undefined }),
          delayMs: int64,
          atMs: int64,
          scheduleId: text,
        }),
      ),
    }),
  },
  {
    name: 'SendResponse',
    codec: recordMethods.send.response,
    message: fc.record({
      positions: some(fc.record({ partition: int32, offset: int64 })),
      nextId: text,
    }),
  },
  {
    name: 'ReadResponse',
    codec: recordMethods.read.response,
    message: fc.record({ ...response, records: readRecords, version: int64, erased: fc.boolean() }),
  },
  {
    name: 'ConsumeResponse',
    codec: recordMethods.consume.response,
    message: fc.record({ ...response, records: readRecords }),
  },
  {
    name: 'TakeResponse',
    codec: recordMethods.take.response,
    message: fc.record({ ...response, jobs: readRecords }),
  },
];

/** A message for comparing: bytes, also in pieces, as hexadecimal digits. */
function comparable(value: unknown): unknown {
  if (value instanceof Uint8Array) return Buffer.from(value).toString('hex');
  if (Array.isArray(value)) return value.map(comparable);
  if (value instanceof EncodedEntries) return [...value].map(comparable);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, field]) =>
      key === 'records' && 'highWatermark' in value
        ? [key, field.map(comparable).join('')]
        : [key, comparable(field)],
    ),
  );
}

/** What protobufjs understands, in the same form. */
function understood(type: protobuf.Type, encoded: Uint8Array): unknown {
  const plain = (of: protobuf.Type, message: Record<string, unknown>): unknown =>
    Object.fromEntries(
      of.fieldsArray.map((field) => {
        const one = (value: unknown): unknown => {
          if (value === null || value === undefined) return undefined;
          if (field.resolvedType instanceof protobuf.Type) {
            return plain(field.resolvedType, value as Record<string, unknown>);
          }
          if (field.type === 'int64') return Number(String(value));
          // protobufjs gives an empty array for bytes that were not sent.
          return field.type === 'bytes' ? comparable(new Uint8Array(value as number[])) : value;
        };
        if (field.options?.['proto3_optional'] && !Object.hasOwn(message, field.name)) {
          return [
            field.name,
            ['bytes', 'string'].includes(field.type) || type.root !== roots.log ? undefined : -1,
          ];
        }
        const value = message[field.name];
        return [field.name, field.repeated ? (value as unknown[]).map(one) : one(value)];
      }),
    );
  return plain(type, type.decode(encoded) as unknown as Record<string, unknown>);
}

/** What protobufjs writes; pieces of records are joined first. */
function written(
  type: protobuf.Type,
  message: { partitions?: { records?: unknown }[] },
): Uint8Array {
  const joined = {
    ...message,
    ...(message.partitions === undefined
      ? {}
      : {
          partitions: message.partitions.map((partition) =>
            Array.isArray(partition.records)
              ? { ...partition, records: Buffer.concat(partition.records) }
              : partition,
          ),
        }),
  };
  return type.encode(type.fromObject(joined)).finish();
}

/** A message, or `CorruptError`; anything else is a bug. */
function decodeOrRefuse<T>(codec: MessageCodec<T>, encoded: Uint8Array): T | undefined {
  try {
    const message = codec.decode(encoded);
    // Plain records are decoded by who goes through them.
    comparable(message);
    return message;
  } catch (failure) {
    if (failure instanceof CorruptError) return undefined;
    throw failure;
  }
}

const fieldNumbersIn = (space: Partial<protobuf.Type>): number[] => [
  ...(space.fieldsArray ?? []).map(({ id }) => id),
  ...(space.nestedArray ?? []).flatMap(fieldNumbersIn),
];
const firstUnknown = Math.max(...Object.values(roots).flatMap(fieldNumbersIn)) + 1;

/** One field that no version knows, of every wire type that there is. */
const unknownField = fc
  .tuple(
    fc.integer({ min: firstUnknown, max: 100_000 }),
    fc.constantFrom(0, 1, 2, 5),
    fc.uint8Array(),
  )
  .map(([field, wireType, content]) => {
    const writer = protobuf.Writer.create().uint32(((field << 3) | wireType) >>> 0);
    if (wireType === 0) writer.int64(-content.length);
    else if (wireType === 1) writer.fixed64(content.length);
    else if (wireType === 2) writer.bytes(content);
    else writer.fixed32(content.length);
    return writer.finish();
  });

/** The fields of a message, each with its tag, so that they can be put together otherwise. */
function fieldsOf(encoded: Uint8Array): Uint8Array[] {
  const reader = protobuf.Reader.create(encoded);
  const fields: Uint8Array[] = [];
  while (reader.pos < reader.len) {
    const start = reader.pos;
    reader.skipType(reader.uint32() & 7);
    fields.push(encoded.slice(start, reader.pos));
  }
  return fields;
}

/** Changes of encoded messages: flipped bytes, cut ends, parts put in or taken out. */
const damage = fc.array(
  fc.tuple(
    fc.constantFrom('flip', 'cut', 'insert', 'remove'),
    fc.nat(),
    fc.integer({ max: 255, min: 0 }),
  ),
  { minLength: 1, maxLength: 6 },
);

function damaged(encoded: Uint8Array, changes: [string, number, number][]): Uint8Array {
  let result = [...encoded];
  for (const [how, place, value] of changes) {
    const at = result.length === 0 ? 0 : place % result.length;
    if (how === 'flip' && result.length > 0) result[at]! ^= value;
    else if (how === 'cut') result = result.slice(0, at);
    else if (how === 'insert') result.splice(at, 0, value);
    else result.splice(at, 1 + (value % 4));
  }
  return new Uint8Array(result);
}

describe.each(kinds)('$name', ({ name, codec, message }) => {
  const type = Object.values(roots)
    .find((root) => root.lookup(name))
    .lookupType(name);

  test('that is written by Varve is what protobufjs understands', async () => {
    await fc.assert(
      fc.property(message, (value) => {
        expect(understood(type, codec.encode(value))).toMatchObject(comparable(value) as object);
      }),
      { numRuns: effort(500) },
    );
  });

  test('that is written in pieces has the same bytes', async () => {
    await fc.assert(
      fc.property(message, (value) => {
        const pieces = codec.encodePieces?.(value) ?? [codec.encode(value)];
        expect(new Uint8Array(Buffer.concat(pieces))).toEqual(new Uint8Array(codec.encode(value)));
      }),
      { numRuns: effort(200) },
    );
  });

  test('that is written by protobufjs is understood by Varve', async () => {
    await fc.assert(
      fc.property(message, (value) => {
        expect(comparable(codec.decode(written(type, value)))).toEqual(comparable(value));
      }),
      { numRuns: effort(500) },
    );
  });

  test('has nothing in it that protobufjs would leave out', async () => {
    await fc.assert(
      fc.property(message, (value) => {
        const encoded = codec.encode(value);
        const decoded = type.toObject(type.decode(encoded), { longs: Number, bytes: Array });
        expect(encoded.length).toBe(type.encode(type.fromObject(decoded)).finish().length);
      }),
      { numRuns: effort(200) },
    );
  });

  test('may have its fields in any order, and unknown ones between them', async () => {
    const positions = fc.array(fc.nat(), { minLength: 60, maxLength: 60 });
    await fc.assert(
      fc.property(message, fc.array(unknownField), positions, (value, unknown, places) => {
        // Entries of one repeated field keep their order; everything else moves.
        const fields = fieldsOf(codec.encode(value));
        const scalars = fields.filter((field) => (field[0]! & 7) === 0);
        const entries = fields.filter((field) => (field[0]! & 7) !== 0);
        const mixed = [...entries];
        for (const [i, field] of [...scalars, ...unknown].entries()) {
          mixed.splice(places[i % places.length]! % (mixed.length + 1), 0, field);
        }
        const encoded = Buffer.concat(mixed);
        expect(comparable(codec.decode(encoded))).toEqual(comparable(value));
      }),
      { numRuns: effort(300) },
    );
  });

  test('may have unknown fields in its entries', async () => {
    await fc.assert(
      fc.property(message, unknownField, (value, unknown) => {
        const grown = fieldsOf(codec.encode(value)).map((field) => {
          if (!(type.fieldsById[field[0]! >> 3].resolvedType instanceof protobuf.Type))
            return field;
          const reader = protobuf.Reader.create(field);
          const tag = reader.uint32();
          const content = Buffer.concat([unknown, reader.bytes(), unknown]);
          return protobuf.Writer.create().uint32(tag).bytes(content).finish();
        });
        expect(comparable(codec.decode(Buffer.concat(grown)))).toEqual(comparable(value));
      }),
      { numRuns: effort(300) },
    );
  });

  test('that is damaged is understood somehow or refused as corrupt', async () => {
    await fc.assert(
      fc.property(message, damage, (value, changes) => {
        const encoded = damaged(codec.encode(value), changes);
        expect(() => {
          const decoded = decodeOrRefuse(codec, encoded);
          // What was understood can be written again.
          if (decoded !== undefined) codec.encode(decoded);
        }).not.toThrow();
      }),
      { numRuns: effort(2000) },
    );
  });

  test('is made of random bytes only by accident, and those are refused as corrupt', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (encoded) => {
        expect(() => decodeOrRefuse(codec, encoded)).not.toThrow();
      }),
      { numRuns: effort(3000) },
    );
  });

  // A client believes its broker, and a worker holds no more jobs than it has asked for.
  // The gateway counts the records of a `Send` itself.
  if (name === 'WorkResponse' || type.root === roots.records) return;

  const repeated = type.fieldsArray.filter((field) => field.repeated);
  if (repeated.length === 0) return;

  test('with too many entries is refused', () => {
    for (const field of repeated) {
      const tag = (field.id << 3) | (field.type === 'int64' ? 0 : 2);
      const entries = (count: number): Uint8Array =>
        new Uint8Array(count * 2).map((_, i) => (i % 2 === 0 ? tag : 0));
      expect(codec.decode(entries(MAX_ENTRIES))[field.name]).toHaveLength(MAX_ENTRIES);
      expect(() => codec.decode(entries(MAX_ENTRIES + 1))).toThrow(CorruptError);
    }
  });
});
