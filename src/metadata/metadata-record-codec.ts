import { ByteReader, CorruptError } from '../codec/reader.ts';
import { ByteWriter } from '../codec/writer.ts';
import { unreachable } from '../model/assert.ts';
import {
  ACCESS_LEVEL,
  DEGRADED_LEVEL,
  DEPLOYS_LEVEL,
  DYNAMIC_SETTINGS_LEVEL,
  EPOCH_MARKERS_LEVEL,
  includesLevel,
  KAFKA_SETTINGS_LEVEL,
  LIFE_CYCLE_LEVEL,
  REPLICATION_LEVEL,
  rangeOf,
  STANDBY_LEVEL,
  supportedFeatures,
  TOPIC_KINDS_LEVEL,
  TRANSACTIONS_LEVEL,
  UNDELETE_LEVEL,
} from '../model/features.ts';
import { nodeId, producerId } from '../model/ids.ts';
import { TOPIC_KINDS } from '../model/topic-kinds.ts';
import {
  readAcl,
  readQuota,
  readUser,
  writeAcl,
  writeQuota,
  writeUser,
} from './access-record-codec.ts';
import { readTopicRestore, writeTopicRestore } from './backups.ts';
import {
  readBrokerChange,
  readBrokerDegraded,
  readRegisterBroker,
  readUnregisterBroker,
  registrationVersion,
  writeBrokerDegraded,
  writeIncarnation,
  writeRegisterBroker,
  writeState,
} from './broker-record-codec.ts';
import {
  type BrokerConfigRecord,
  type ClusterRecord,
  type FeatureLevelRecord,
  type GroupConfigRecord,
  METADATA_FORMAT,
  type MetadataRecord,
  type ProducerIdsRecord,
  type RemoveTopicRecord,
  type TopicConfigRecord,
  type TopicDefaultRecord,
  type TopicRecord,
} from './metadata-records.ts';
import {
  partitionChangeVersion,
  partitionVersion,
  readPartition,
  readPartitionChange,
  writePartition,
  writePartitionChange,
} from './partition-record-codec.ts';
import { queueVersion, readQueue, writeQueue } from './queue-record-codec.ts';
import {
  readCount,
  readFlag,
  readList,
  readLong,
  readText,
  readTopicId,
  writeText,
} from './record-fields.ts';
import { readRenameTopic, writeRenameTopic } from './rename-record-codec.ts';
import { readStandby, writeStandby } from './standby.ts';
import {
  readBucketClaim,
  readTierPointer,
  readTierPurge,
  writeTierRecord,
} from './tier-record-codec.ts';

/** A newer version of Varve has written the metadata. */
export class NewerFormatError extends Error {
  override readonly name = 'NewerFormatError';

  constructor(what: string) {
    super(`${what} is not known here: a newer version of varve has written it; start that version`);
  }
}

/** The numbers on disk. They are never changed or reused. */
const typeNumbers: { readonly [T in MetadataRecord['type']]: number } = {
  cluster: 1,
  'register-broker': 2,
  topic: 3,
  partition: 4,
  'partition-change': 5,
  'topic-config': 6,
  'remove-topic': 7,
  'producer-ids': 8,
  'broker-change': 9,
  'unregister-broker': 10,
  'feature-level': 11,
  'topic-default': 12,
  'broker-config': 13,
  'group-config': 14,
  queue: 15,
  'remove-queue': 16,
  acl: 17,
  'remove-acl': 18,
  user: 19,
  'remove-user': 20,
  quota: 21,
  'access-file': 22,
  'rename-topic': 23,
  'topic-restore': 26,
  backup: 27,
  'snapshot-table': 28,
  'name-at-upgrade': 29,
  'access-seeds': 30,
  'bucket-claim': 31,
  'tier-pointer': 32,
  'tier-purge': 33,
  'broker-degraded': 40,
  'topic-kind': 41,
  standby: 42,
  'restore-epoch': 43,
};

/**
 * The oldest and newest released version of a record type. The types that are missing here only
 * have version 1.
 */
const releasedVersions: ReadonlyMap<number, readonly [oldest: number, newest: number]> = new Map([
  [typeNumbers['register-broker'], [2, 3]],
  [typeNumbers.partition, [1, 4]],
  [typeNumbers.queue, [1, 5]],
  [typeNumbers['partition-change'], [1, 3]],
]);

function versionOf(record: MetadataRecord): number {
  switch (record.type) {
    case 'register-broker':
      return registrationVersion(record);
    case 'partition':
      return partitionVersion(record);
    case 'partition-change':
      return partitionChangeVersion(record);
    case 'queue':
      return queueVersion(record);
    default:
      return 1;
  }
}

/**
 * The lowest metadata version at which a record may be written. Nodes that only know older versions
 * could not read it.
 */
export const levelOf = (record: MetadataRecord): number => {
  const { type } = record;
  if (type === 'broker-degraded') return DEGRADED_LEVEL;
  if (type === 'topic-kind') return TOPIC_KINDS_LEVEL;
  if (type === 'standby' || type === 'restore-epoch') return STANDBY_LEVEL;
  if (typeNumbers[type] >= typeNumbers['snapshot-table']) return LIFE_CYCLE_LEVEL;
  if (type === 'queue' && queueVersion(record) > 3) return DEPLOYS_LEVEL;
  if (type === 'queue' && queueVersion(record) > 1) return LIFE_CYCLE_LEVEL;
  if (type === 'rename-topic')
    return record.deletion?.deletedBy === undefined ? UNDELETE_LEVEL : LIFE_CYCLE_LEVEL;
  if (typeNumbers[type] >= typeNumbers.acl) return ACCESS_LEVEL;
  if (type === 'broker-config') return DYNAMIC_SETTINGS_LEVEL;
  if (type === 'group-config' || type === 'queue' || type === 'remove-queue')
    return KAFKA_SETTINGS_LEVEL;
  if (type === 'partition' && record.uncleanEpoch !== undefined) return EPOCH_MARKERS_LEVEL;
  if (type === 'partition-change' && record.isUnclean) return EPOCH_MARKERS_LEVEL;
  if (type === 'partition' && record.transactionsFrom !== undefined) return TRANSACTIONS_LEVEL;
  const isNew =
    type === 'topic-default' ||
    (type === 'partition' && record.replicas.length > 1) ||
    versionOf(record) > (type === 'register-broker' ? 2 : 1);
  return isNew ? REPLICATION_LEVEL : 2;
};

/** Whether the bytes are a `register-broker` record. Does not decode them. */
export const isRegistration = (bytes: Uint8Array): boolean =>
  bytes[0] === 0 && bytes[1] === typeNumbers['register-broker'];

/**
 * Records are views of a shared buffer. To allocate one for each takes longer than to encode it.
 */
const SHARED_BYTES = 16 * 1024;
let shared = new ByteWriter(SHARED_BYTES);

/**
 * The bytes of a record, big-endian:
 *
 *     type int16 | version int16 | fields
 *
 *     1 cluster           format int16 | cluster id text | directory id text
 *     2 register-broker   node int32 | broker epoch int64 | incarnation text | directory id text |
 *                         host text | port int32 | rack text |
 *                         listeners count int32, and of each name text | host text | port int32 |
 *                         protocol text | peer address text | features count int32, and of each
 *                         name text | min int16 | max int16 | state int8 |
 *                         state position int64 | served epoch int64; in version 3 also
 *                         lost as int8 (0 voter, 1 observer)
 *     3 topic             topic id | name text
 *     4 partition         topic id | index int32 | replicas nodes | isr nodes | leader int32 (-1: none) |
 *                         leader epoch int32 | partition epoch int32; in version 2 also
 *                         eligible nodes | adding nodes | removing nodes; in version 3 also
 *                         first leader epoch with transactions int32 (-1: none); in version 4 also
 *                         leader epoch of the last unclean election int32
 *     5 partition-change  topic id | index int32 | isr nodes | leader int32 (-1: none) |
 *                         leader epoch int32 | partition epoch int32; in version 2 also
 *                         eligible nodes | 0 int8, or 1 int8 and replicas nodes | adding nodes | removing nodes;
 *                         version 3 has the same fields, and is an unclean election
 *     6 topic-config      topic id | key text | 0 int8, or 1 int8 and value text
 *     7 remove-topic      topic id
 *     8 producer-ids      next producer id int64
 *     9 broker-change     node int32 | broker epoch int64 | state int8
 *     10 unregister-broker node int32 | broker epoch int64
 *     11 feature-level    name text | level int16
 *     12 topic-default    key text | value text
 *     13 broker-config    node int32 (-1: all) | key text | 0 int8, or 1 int8 and value text
 *     14 group-config     group id text | key text | 0 int8, or 1 int8 and value text
 *     15 queue            name text | queue id int64 | topics count int32, and of each text | attempts int32 |
 *                         first back-off int64 | longest back-off int64 | lock int64 | dead letters text |
 *                         holds retention int8 | orders keys int8 | has fixed topics int8 |
 *                         key patterns count int32, and of each text |
 *                         headers count int32, and of each name text | values count int32, and of each text |
 *                         starts count int32, and of each topic id | partition int32 | offset int64 | epoch int64;
 *                         in version 2 also, for holds by an admin, ended holds and deleted readers:
 *                         count int32, and of each text; in version 3 instead a flag int8 for each of
 *                         these parts, and then those that it has: the holds of version 2 |
 *                         paused int8, rate's jobs int32, rate's ms int32, concurrency int32,
 *                         priorities count int32, and of each topic text, priority int32 |
 *                         altered settings count int32, and of each text |
 *                         the checkpoint's topic id, leader epoch int32, offset int64, settled ranges
 *                         count int32, and of each topic id, partition int32, leader epoch int32,
 *                         from int64, to int64;
 *                         in version 4 also filter hashes count int32, and of each int64 | copies count
 *                         int32, and of each text; in version 5 also burst int32 | had limits per key int8 |
 *                         has them int8, and then rate's jobs, rate's ms, burst and concurrency, each int32
 *     16 remove-queue     name text
 *     17 acl              principal text | host text | name text | resource int8 | pattern int8 (0 literal,
 *                         1 prefixed) | operation int8 | permission int8 (0 allow, 1 deny)
 *     18 remove-acl       as 17
 *     19 user             name text | user id int64 | verifiers count int32, and of each mechanism int8 (0 SHA-256,
 *                         1 SHA-512) | iterations int32 | salt length int32 | salt | stored key | server key
 *     20 remove-user      name text
 *     21 quota            for user, client id, ip and each of the four rates: 0 int8, or 1 int8 and text
 *     22 access-file      revision int32
 *     23 rename-topic     topic id | name text | former names count int32, and of each text |
 *                         named from count int32, and of each leader epoch int32 |
 *                         0 int8, or 1 int8 and deleted name text | deleted at int64 | purge at int64,
 *                         or 2 int8 and the same and deleted by text
 *     26 topic-restore    topic id | source text | is running int8 | origins count int32, and of each topic id |
 *                         ends count int32, and of each int64
 *     27 backup           time int64
 *     28 snapshot-table   topic id | name text | is expected int8
 *     29 name-at-upgrade  topic id | name text
 *     30 access-seeds     users count int32, and of each text | acls count int32, and each as in 17
 *     31 bucket-claim     generation int64 | token text | previous token text | first generation int64 |
 *                         cluster id text | places count int32, and of each text
 *     32 tier-pointer     topic id | partition int32 | revision int64 | root text | start int64 | end int64 |
 *                         last epoch int32 | bytes int64 | largest timestamp int64 | erasure since int64 |
 *                         evicted to int64 | largest evicted timestamp int64 |
 *                         0 int8, or 1 int8 and the sweep's revision int64 | root text | generation int64
 *     33 tier-purge       topic id | generation int64
 *     40 broker-degraded  node int32 | broker epoch int64 | cause int8 (0 none, 1 slow disk, 2 full disk)
 *     41 topic-kind       topic id | kind int8 (its index in `TOPIC_KINDS`)
 *     42 standby          revision text | original id text | backup text | promotion text | applied ms int64 |
 *                         max age ms int64 | is promoted int8 | configs count int32, and of each key text | value text
 *     43 restore-epoch    epoch int64
 *
 *     topic id: 22 characters of base64url    text: length int32 | UTF-8    nodes: count int32 | int32 each
 *     state: 0 fenced, 1 unfenced, 2 shutting down
 */
export function encodeMetadataRecord(record: MetadataRecord): Uint8Array {
  if (shared.length > SHARED_BYTES / 2) shared = new ByteWriter(SHARED_BYTES);
  const out = shared;
  const start = out.length;
  out.int16(typeNumbers[record.type]);
  out.int16(versionOf(record));
  switch (record.type) {
    case 'cluster':
      out.int16(record.format);
      writeText(out, record.clusterId);
      writeText(out, record.directoryId);
      break;
    case 'register-broker':
      writeRegisterBroker(out, record);
      break;
    case 'broker-change':
      writeIncarnation(out, record);
      writeState(out, record.state);
      break;
    case 'broker-degraded':
      writeBrokerDegraded(out, record);
      break;
    case 'unregister-broker':
      writeIncarnation(out, record);
      break;
    case 'feature-level':
      writeText(out, record.name);
      out.int16(record.level);
      break;
    case 'topic':
      out.utf8(record.topicId);
      writeText(out, record.name);
      break;
    case 'partition':
      writePartition(out, record);
      break;
    case 'partition-change':
      writePartitionChange(out, record);
      break;
    case 'topic-config':
      out.utf8(record.topicId);
      writeConfig(out, record);
      break;
    case 'broker-config':
      out.int32(record.nodeId ?? -1);
      writeConfig(out, record);
      break;
    case 'group-config':
      writeText(out, record.groupId);
      writeConfig(out, record);
      break;
    case 'queue':
      writeQueue(out, record);
      break;
    case 'remove-queue':
    case 'remove-user':
      writeText(out, record.name);
      break;
    case 'acl':
    case 'remove-acl':
      writeAcl(out, record);
      break;
    case 'user':
      writeUser(out, record);
      break;
    case 'quota':
      writeQuota(out, record);
      break;
    case 'access-file':
      out.int32(record.revision);
      break;
    case 'access-seeds':
      out.int32(record.users.length);
      for (const name of record.users) writeText(out, name);
      out.int32(record.acls.length);
      for (const acl of record.acls) writeAcl(out, acl);
      break;
    case 'topic-restore':
      writeTopicRestore(out, record);
      break;
    case 'bucket-claim':
    case 'tier-pointer':
    case 'tier-purge':
      writeTierRecord(out, record);
      break;
    case 'backup':
      out.int64(record.timeMs);
      break;
    case 'topic-default':
      writeText(out, record.key);
      writeText(out, record.value);
      break;
    case 'rename-topic':
      writeRenameTopic(out, record);
      break;
    case 'snapshot-table':
      out.utf8(record.topicId);
      writeText(out, record.name);
      out.int8(Number(record.isExpected));
      break;
    case 'restore-epoch':
      out.int64(record.epoch);
      break;
    case 'standby':
      writeStandby(out, record);
      break;
    case 'topic-kind':
      out.utf8(record.topicId);
      out.int8(TOPIC_KINDS.indexOf(record.kind));
      break;
    case 'name-at-upgrade':
      out.utf8(record.topicId);
      writeText(out, record.name);
      break;
    case 'remove-topic':
      out.utf8(record.topicId);
      break;
    case 'producer-ids':
      out.int64(record.nextProducerId);
      break;
    default:
      unreachable(record);
  }
  return out.memory.subarray(start, out.length);
}

/**
 * Decodes one record. `bytes` must contain nothing else.
 *
 * @throws CorruptError if `encodeMetadataRecord` cannot have written the bytes
 * @throws NewerFormatError if this program does not know the type or its version
 */
export function decodeMetadataRecord(bytes: Uint8Array): MetadataRecord {
  const reader = new ByteReader(bytes);
  const type = reader.int16();
  const version = reader.int16();
  if (type < 1 || version < 1) {
    throw new CorruptError(`a metadata record claims type ${type} version ${version}`);
  }
  const read = readers.get(type);
  const [oldest, newest] = releasedVersions.get(type) ?? [1, 1];
  if (read === undefined || version > newest) {
    throw new NewerFormatError(`metadata record type ${type} version ${version}`);
  }
  if (version < oldest) {
    throw new CorruptError(
      `no release has written metadata record type ${type} version ${version}`,
    );
  }
  const record = read(reader, version);
  if (reader.remaining > 0) {
    throw new CorruptError(`${reader.remaining} bytes follow a metadata record (${record.type})`);
  }
  return record;
}

const readers = new Map<number, (reader: ByteReader, version: number) => MetadataRecord>([
  [typeNumbers.cluster, readCluster],
  [typeNumbers['register-broker'], readRegisterBroker],
  [typeNumbers.topic, readTopic],
  [typeNumbers.partition, readPartition],
  [typeNumbers['partition-change'], readPartitionChange],
  [typeNumbers['topic-config'], readTopicConfig],
  [typeNumbers['rename-topic'], readRenameTopic],
  [
    typeNumbers['snapshot-table'],
    (reader) => ({
      type: 'snapshot-table',
      topicId: readTopicId(reader),
      name: readText(reader),
      isExpected: readFlag(reader),
    }),
  ],
  [
    typeNumbers['topic-kind'],
    (reader) => {
      const topicId = readTopicId(reader);
      const kind = TOPIC_KINDS[reader.int8()];
      if (kind === undefined) throw new NewerFormatError('the kind of a topic');
      return { type: 'topic-kind', topicId, kind };
    },
  ],
  [
    typeNumbers['name-at-upgrade'],
    (reader) => ({
      type: 'name-at-upgrade',
      topicId: readTopicId(reader),
      name: readText(reader),
    }),
  ],
  [typeNumbers.standby, readStandby],
  [typeNumbers['restore-epoch'], (reader) => ({ type: 'restore-epoch', epoch: readLong(reader) })],
  [typeNumbers['remove-topic'], readRemoveTopic],
  [typeNumbers['producer-ids'], readProducerIds],
  [typeNumbers['broker-change'], readBrokerChange],
  [typeNumbers['broker-degraded'], readBrokerDegraded],
  [typeNumbers['unregister-broker'], readUnregisterBroker],
  [typeNumbers['feature-level'], readFeatureLevel],
  [typeNumbers['topic-default'], readTopicDefault],
  [typeNumbers['broker-config'], readBrokerConfig],
  [typeNumbers['group-config'], readGroupConfig],
  [typeNumbers.queue, readQueue],
  [typeNumbers['bucket-claim'], readBucketClaim],
  [typeNumbers['tier-pointer'], readTierPointer],
  [typeNumbers['tier-purge'], readTierPurge],
  [typeNumbers['topic-restore'], readTopicRestore],
  [typeNumbers.backup, (reader) => ({ type: 'backup', timeMs: readLong(reader) })],
  [typeNumbers['remove-queue'], (reader) => ({ type: 'remove-queue', name: readText(reader) })],
  [typeNumbers.acl, (reader) => ({ type: 'acl', ...readAcl(reader) })],
  [typeNumbers['remove-acl'], (reader) => ({ type: 'remove-acl', ...readAcl(reader) })],
  [typeNumbers.user, (reader) => ({ type: 'user', ...readUser(reader) })],
  [typeNumbers['remove-user'], (reader) => ({ type: 'remove-user', name: readText(reader) })],
  [typeNumbers.quota, (reader) => ({ type: 'quota', ...readQuota(reader) })],
  [typeNumbers['access-file'], (reader) => ({ type: 'access-file', revision: readCount(reader) })],
  [
    typeNumbers['access-seeds'],
    (reader) => ({
      type: 'access-seeds',
      users: readList(reader, 4, () => readText(reader)),
      acls: readList(reader, 16, () => readAcl(reader)),
    }),
  ],
]);

function readCluster(reader: ByteReader): ClusterRecord {
  const format = reader.int16();
  if (format < 1) throw new CorruptError(`a cluster claims metadata format ${format}`);
  if (format > METADATA_FORMAT) throw new NewerFormatError(`metadata format ${format}`);
  return { type: 'cluster', format, clusterId: readText(reader), directoryId: readText(reader) };
}

function readFeatureLevel(reader: ByteReader): FeatureLevelRecord {
  const name = readText(reader);
  const level = reader.int16();
  const known = rangeOf(supportedFeatures, name);
  if (level < (known?.min ?? 1)) throw new CorruptError(`a feature is at level ${level}`);
  // At an unknown level, later records may have another meaning.
  if (!includesLevel(known, level)) {
    throw new NewerFormatError(`level ${level} of feature ${JSON.stringify(name)}`);
  }
  return { type: 'feature-level', name, level };
}

function readTopic(reader: ByteReader): TopicRecord {
  return { type: 'topic', topicId: readTopicId(reader), name: readText(reader) };
}

function readTopicConfig(reader: ByteReader): TopicConfigRecord {
  return { type: 'topic-config', topicId: readTopicId(reader), ...readConfig(reader) };
}

function readBrokerConfig(reader: ByteReader): BrokerConfigRecord {
  const node = reader.int32();
  if (node < -1) throw new CorruptError(`a setting is for node ${node}`);
  return { type: 'broker-config', nodeId: node < 0 ? null : nodeId(node), ...readConfig(reader) };
}

function readGroupConfig(reader: ByteReader): GroupConfigRecord {
  return { type: 'group-config', groupId: readText(reader), ...readConfig(reader) };
}

type Config = Pick<TopicConfigRecord, 'key' | 'value'>;

function writeConfig(out: ByteWriter, { key, value }: Config): void {
  writeText(out, key);
  out.int8(value === null ? 0 : 1);
  if (value !== null) writeText(out, value);
}

function readConfig(reader: ByteReader): Config {
  const key = readText(reader);
  const flag = reader.int8();
  if (flag !== 0 && flag !== 1) throw new CorruptError(`a setting has the flag ${flag}`);
  return { key, value: flag === 0 ? null : readText(reader) };
}

function readTopicDefault(reader: ByteReader): TopicDefaultRecord {
  return { type: 'topic-default', key: readText(reader), value: readText(reader) };
}

function readRemoveTopic(reader: ByteReader): RemoveTopicRecord {
  return { type: 'remove-topic', topicId: readTopicId(reader) };
}

function readProducerIds(reader: ByteReader): ProducerIdsRecord {
  const next = reader.int64();
  if (next < 0) throw new CorruptError(`the next producer id is ${next}`);
  return { type: 'producer-ids', nextProducerId: producerId(next) };
}
