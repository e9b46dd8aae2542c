import { ByteReader, CorruptError } from '../../base/codec/reader.ts';
import { ByteWriter } from '../../base/codec/writer.ts';
import { type Acl, OPERATIONS, RESOURCES } from '../../base/model/acl.ts';
import {
  ACCESS_FILE_LEVEL,
  BACKUP_DESTINATIONS_LEVEL,
  type FeatureRange,
  GROWTHS_LEVEL,
  includesLevel,
  KEPT_JOBS_LEVEL,
  LOWEST_LEVEL,
  PARTITION_AGES_LEVEL,
  rangeOf,
  SEPARATE_PASSWORDS_LEVEL,
  supportedFeatures,
} from '../../base/model/features.ts';
import * as ids from '../../base/model/ids.ts';
import { TOPIC_KINDS } from '../../base/model/topic-kinds.ts';
import { readQuota, readUser, writeQuota, writeUser } from './access-record-codec.ts';
import {
  checked,
  count,
  flag,
  int16,
  int32,
  int64,
  type Layout,
  list,
  long,
  mapped,
  oneOf,
  optional,
  since,
  struct,
  text,
  topicId,
} from './layout.ts';
import { METADATA_FORMAT, type MetadataRecord, type TopicDeletion } from './metadata-records.ts';
import {
  partitionChangeVersion,
  partitionVersion,
  readPartition,
  readPartitionChange,
  writePartition,
  writePartitionChange,
} from './partition-record-codec.ts';
import { queueVersion, readQueue, writeQueue } from './queue-record-codec.ts';

/** A newer version of Varve has written the metadata. */
export class NewerFormatError extends Error {
  override readonly name = 'NewerFormatError';

  constructor(what: string) {
    super(`${what} is not known here: a newer version of varve has written it; start that version`);
  }
}

type Type = MetadataRecord['type'];
type Fields<T extends Type> = Omit<MetadataRecord & { type: T }, 'type'>;

interface Format<R> {
  /** The number on disk. It is never changed or reused. */
  readonly id: number;
  /** The lowest metadata version at which the record may be written, if not `LOWEST_LEVEL`. */
  readonly level?: number | ((record: R, version: number) => number);
  readonly layout: Omit<Layout<R>, 'minBytes'>;
  /** Only version 1 by default. */
  readonly versions?: { readonly min: number; readonly max: number; of(record: R): number };
}

const nodeId = mapped(count, ids.nodeId, Number);
const brokerEpoch = mapped(long, ids.brokerEpoch, Number);
const leaderEpoch = mapped(count, ids.leaderEpoch, Number);
const port = checked(count, 'a port', (n) => n <= 65_535);
const state = oneOf(['fenced', 'unfenced', 'shutting-down']);
const role = oneOf(['voter', 'observer']);
/** Version 3 of a registration always has one. */
const lostAs: Layout<'voter' | 'observer' | undefined> = {
  minBytes: 1,
  write: (out, value, version) =>
    (version < 4 ? role : optional(role, undefined)).write(out, value!, version),
  read: (reader, version) => (version < 4 ? role : optional(role, undefined)).read(reader, version),
};
const deletionFields = struct<TopicDeletion>({
  name: text,
  deletedAtMs: int64,
  purgeAtMs: int64,
  deletedBy: since(2, text),
});
/** A byte says in which version the fields follow, or is 0 if the topic is not deleted. */
const deletion: Layout<TopicDeletion | undefined> = {
  minBytes: 1,
  write(out, value) {
    const version = value === undefined ? 0 : value.deletedBy === undefined ? 1 : 2;
    out.int8(version);
    if (value !== undefined) deletionFields.write(out, value, version);
  },
  read(reader) {
    const version = reader.int8();
    if (version < 0 || version > 2)
      throw new CorruptError(`a renamed topic has the flag ${version}`);
    return version === 0 ? undefined : deletionFields.read(reader, version);
  },
};
const config = { key: text, value: optional(text, null) };
const acl = struct<Acl>({
  principal: text,
  host: text,
  name: text,
  resource: oneOf(RESOURCES),
  pattern: oneOf(['literal', 'prefixed']),
  operation: oneOf(OPERATIONS),
  permission: oneOf(['allow', 'deny']),
});
const accessFileLines = {
  users: list(struct<{ name: string; fingerprint: string }>({ name: text, fingerprint: text })),
  acls: list(acl),
};
const feature = checked(
  struct<FeatureRange>({ name: text, min: int16, max: int16 }),
  'a feature',
  ({ min, max }) => min >= 1 && max >= min,
);
const format = checked(int16, 'a format', (n) => {
  if (n > METADATA_FORMAT) throw new NewerFormatError(`metadata format ${n}`);
  return n >= 1;
});

function isKnownLevel({ name, level }: Fields<'feature-level'>): boolean {
  const known = rangeOf(supportedFeatures, name);
  if (level < (known?.min ?? 1)) return false;
  if (includesLevel(known, level)) return true;
  throw new NewerFormatError(`level ${level} of feature ${JSON.stringify(name)}`);
}

/** One row for each type of record. The order of a row's fields is their order on disk. */
const formats: { readonly [T in Type]: Format<Fields<T>> } = {
  cluster: { id: 1, layout: struct({ format, clusterId: text, directoryId: text }) },
  'register-broker': {
    id: 2,
    versions: { min: 2, max: 4, of: ({ lostAs, machine }) => (machine ? 4 : lostAs ? 3 : 2) },
    layout: struct<Fields<'register-broker'>>({
      nodeId,
      brokerEpoch,
      incarnationId: text,
      directoryId: text,
      host: text,
      port,
      rack: text,
      listeners: list(struct({ name: text, host: text, port, securityProtocol: text })),
      peerAddress: text,
      features: list(feature),
      state,
      statePosition: long,
      servedEpoch: mapped(
        checked(int64, 'an epoch', (n) => n >= -1),
        ids.brokerEpoch,
        Number,
      ),
      lostAs: since(3, lostAs),
      machine: since(4, text),
    }),
  },
  topic: { id: 3, layout: struct({ topicId, name: text }) },
  partition: {
    id: 4,
    level: (_, version) => (version < 5 ? LOWEST_LEVEL : PARTITION_AGES_LEVEL),
    versions: { min: 1, max: 5, of: partitionVersion },
    layout: { write: writePartition, read: readPartition },
  },
  'partition-change': {
    id: 5,
    versions: { min: 1, max: 3, of: partitionChangeVersion },
    layout: { write: writePartitionChange, read: readPartitionChange },
  },
  'topic-config': { id: 6, layout: struct({ topicId, ...config }) },
  'remove-topic': { id: 7, layout: struct({ topicId }) },
  'producer-ids': {
    id: 8,
    layout: struct({ nextProducerId: mapped(long, ids.producerId, Number) }),
  },
  'broker-change': { id: 9, layout: struct({ nodeId, brokerEpoch, state }) },
  'unregister-broker': { id: 10, layout: struct({ nodeId, brokerEpoch }) },
  'feature-level': {
    id: 11,
    layout: checked(struct({ name: text, level: int16 }), 'a level', isKnownLevel),
  },
  'topic-default': { id: 12, layout: struct({ key: text, value: text }) },
  'broker-config': {
    id: 13,
    layout: struct({
      nodeId: mapped(
        checked(int32, 'a node', (n) => n >= -1),
        (n) => (n < 0 ? null : ids.nodeId(n)),
        (id) => id ?? -1,
      ),
      ...config,
    }),
  },
  'group-config': { id: 14, layout: struct({ groupId: text, ...config }) },
  queue: {
    id: 15,
    level: (_, version) => (version > 5 ? KEPT_JOBS_LEVEL : LOWEST_LEVEL),
    versions: { min: 1, max: 6, of: queueVersion },
    layout: { write: writeQueue, read: readQueue },
  },
  'remove-queue': { id: 16, layout: struct({ name: text }) },
  acl: { id: 17, layout: acl },
  'remove-acl': { id: 18, layout: acl },
  user: {
    id: 19,
    level: ({ isSeparate }) => (isSeparate ? SEPARATE_PASSWORDS_LEVEL : LOWEST_LEVEL),
    versions: { min: 1, max: 2, of: ({ isSeparate }) => (isSeparate ? 2 : 1) },
    layout: { write: writeUser, read: readUser },
  },
  'remove-user': { id: 20, layout: struct({ name: text }) },
  quota: { id: 21, layout: { write: writeQuota, read: readQuota } },
  'access-file': { id: 22, layout: struct({ revision: count }) },
  'rename-topic': {
    id: 23,
    layout: struct<Fields<'rename-topic'>>({
      topicId,
      name: text,
      formerNames: list(text),
      namedFrom: list(leaderEpoch),
      deletion,
    }),
  },
  'topic-restore': {
    id: 26,
    layout: struct({
      topicId,
      source: text,
      isRunning: flag,
      origins: list(struct({ topicId, ends: list(long) })),
    }),
  },
  'topic-growth': {
    id: 65,
    level: GROWTHS_LEVEL,
    layout: checked(
      struct<Fields<'topic-growth'>>({
        topicId,
        epochs: list(leaderEpoch),
        ends: list(checked(int64, 'an offset', (n) => n >= -1)),
      }),
      'a growth',
      ({ epochs, ends }) => epochs.length === ends.length,
    ),
  },
  backup: { id: 27, layout: struct({ timeMs: long }) },
  'backup-destination': {
    id: 64,
    level: BACKUP_DESTINATIONS_LEVEL,
    layout: struct({ location: text, timeMs: long, expires: flag }),
  },
  'snapshot-table': { id: 28, layout: struct({ topicId, name: text, isExpected: flag }) },
  'name-at-upgrade': { id: 29, layout: struct({ topicId, name: text }) },
  'access-seeds': { id: 30, layout: struct({ users: list(text), acls: list(acl) }) },
  'access-file-content': {
    id: 60,
    level: ACCESS_FILE_LEVEL,
    layout: struct({ revision: count, ...accessFileLines, digests: list(text) }),
  },
  'node-access-file': {
    id: 61,
    level: ACCESS_FILE_LEVEL,
    layout: struct({ nodeId: count, directoryId: text, digest: text, ...accessFileLines }),
  },
  'bucket-claim': {
    id: 31,
    layout: struct({
      claim: struct({
        generation: long,
        token: text,
        previousToken: text,
        firstGeneration: long,
        clusterId: text,
        places: list(text),
      }),
    }),
  },
  'tier-pointer': {
    id: 32,
    layout: struct({
      topicId,
      partition: count,
      pointer: struct({
        revision: long,
        root: text,
        startOffset: long,
        endOffset: long,
        lastEpoch: int32,
        bytes: long,
        maxTimestampMs: int64,
        erasureSinceMs: long,
        evictedTo: long,
        evictedTimestampMs: int64,
        sweep: optional(struct({ revision: long, root: text, generation: long }), undefined),
      }),
    }),
  },
  'tier-purge': { id: 33, layout: struct({ topicId, generation: long }) },
  'broker-degraded': {
    id: 40,
    layout: struct({ nodeId, brokerEpoch, cause: oneOf([null, 'slow-disk', 'full-disk']) }),
  },
  'topic-kind': {
    id: 41,
    layout: struct({
      topicId,
      kind: oneOf(TOPIC_KINDS, () => new NewerFormatError('the kind of a topic')),
    }),
  },
  standby: {
    id: 42,
    layout: struct({
      revision: text,
      originalId: text,
      backup: text,
      promotion: text,
      appliedMs: long,
      maxAgeMs: long,
      isPromoted: flag,
      configs: mapped(
        list(struct<{ key: string; value: string }>({ key: text, value: text })),
        (pairs) => Object.fromEntries(pairs.map(({ key, value }) => [key, value])),
        (configs) => Object.entries(configs).map(([key, value]) => ({ key, value })),
      ),
    }),
  },
  'restore-epoch': { id: 43, layout: struct({ epoch: long }) },
  'log-checksum': { id: 44, layout: struct({ checksum: int32 }) },
  'partition-marks': {
    id: 45,
    layout: struct({
      topicId,
      index: count,
      isPinned: flag,
      isAutomatic: flag,
      heldFor: list(nodeId),
    }),
  },
  'repair-state': {
    id: 46,
    layout: struct<Fields<'repair-state'>>({
      owedVote: optional(struct({ fromId: nodeId, heirId: nodeId }), undefined),
      awaitedVoters: list(nodeId),
      replaced: list(struct({ nodeId, directoryId: text })),
    }),
  },
};

const typesById = new Map(Object.entries(formats).map(([type, { id }]) => [id, type as Type]));
const formatOf = (type: Type) => formats[type] as Format<object>;

/** The lowest metadata version at which a record may be written. */
export function levelOf(record: MetadataRecord): number {
  const { level = LOWEST_LEVEL, versions } = formatOf(record.type);
  return typeof level === 'number' ? level : level(record, versions?.of(record) ?? 1);
}

/** Whether the bytes are a record of this type. Does not decode them. */
export const isRecordOf = (type: Type, bytes: Uint8Array): boolean =>
  bytes[0] === 0 && bytes[1] === formats[type].id;

/** Records are views of a shared buffer, as allocating takes longer than encoding. */
const SHARED_BYTES = 16 * 1024;
let shared = new ByteWriter(SHARED_BYTES);

/** The bytes of a record, big-endian: type int16 | version int16 | fields */
export function encodeMetadataRecord(record: MetadataRecord): Uint8Array {
  if (shared.length > SHARED_BYTES / 2) shared = new ByteWriter(SHARED_BYTES);
  const start = shared.length;
  const { id, layout, versions } = formatOf(record.type);
  const version = versions?.of(record) ?? 1;
  shared.int16(id);
  shared.int16(version);
  layout.write(shared, record, version);
  return shared.memory.subarray(start, shared.length);
}

/**
 * Decodes one record. `bytes` must contain nothing else.
 *
 * @throws CorruptError if `encodeMetadataRecord` cannot have written the bytes
 * @throws NewerFormatError if this program does not know the type or its version
 */
export function decodeMetadataRecord(bytes: Uint8Array): MetadataRecord {
  const reader = new ByteReader(bytes);
  const id = reader.int16();
  const version = reader.int16();
  if (id < 1 || version < 1)
    throw new CorruptError(`a metadata record claims type ${id} version ${version}`);
  const type = typesById.get(id);
  if (type === undefined || version > (formats[type].versions?.max ?? 1))
    throw new NewerFormatError(`metadata record type ${id} version ${version}`);
  const { layout, versions } = formatOf(type);
  if (version < (versions?.min ?? 1))
    throw new CorruptError(`no release has written metadata record type ${id} version ${version}`);
  const record = Object.assign(layout.read(reader, version), { type }) as MetadataRecord;
  if (reader.remaining > 0)
    throw new CorruptError(`${reader.remaining} bytes follow a metadata record (${type})`);
  return record;
}
