import { type ByteReader, CorruptError } from '../../base/codec/reader.ts';
import type { ByteWriter } from '../../base/codec/writer.ts';
import { type LeaderEpoch, leaderEpoch, nodeId } from '../../base/model/ids.ts';
import type {
  PartitionChangeRecord,
  PartitionRecord,
  ReplicaAssignment,
} from './metadata-records.ts';
import { NO_NODES, NONE, readCount, readNodes, readTopicId, writeNodes } from './record-fields.ts';

/**
 * The fields of `partition` and `partition-change` records.
 *
 * Version 2 adds eligible replicas and moves. Records without those are written in version 1, so
 * that nodes that know only metadata version 2 can read them. Version 3 of `partition` adds
 * `transactionsFrom`, version 4 `uncleanEpoch`, and version 5 `createdMs`. Version 3 of
 * `partition-change` says that the election is unclean.
 */
export const partitionVersion = (record: PartitionRecord): number => {
  if (record.createdMs !== undefined) return 5;
  if (record.uncleanEpoch !== undefined) return 4;
  if (record.transactionsFrom !== undefined) return 3;
  return record.eligible.length + record.adding.length + record.removing.length > 0 ? 2 : 1;
};

export const partitionChangeVersion = (record: PartitionChangeRecord): number => {
  if (record.isUnclean) return 3;
  return record.eligible.length > 0 || record.assignment !== undefined ? 2 : 1;
};

/**
 * `nodes` is a count int32, and an int32 for each.
 *
 *     topic id | index int32 | replicas nodes | isr nodes | leader int32 (-1: none) |
 *     leader epoch int32 | partition epoch int32
 *     version 2: eligible nodes | adding nodes | removing nodes
 *     version 3: first leader epoch with transactions int32 (-1: none)
 *     version 4: leader epoch of the last unclean election int32 (-1: none)
 *     version 5: time of creation int64
 */
export function writePartition(out: ByteWriter, record: PartitionRecord): void {
  writeKey(out, record);
  writeNodes(out, record.replicas);
  writeLeadership(out, record);
  if (partitionVersion(record) === 1) return;
  writeNodes(out, record.eligible);
  writeNodes(out, record.adding);
  writeNodes(out, record.removing);
  if (partitionVersion(record) > 2) out.int32(record.transactionsFrom ?? NONE);
  if (partitionVersion(record) > 3) out.int32(record.uncleanEpoch ?? NONE);
  if (record.createdMs !== undefined) out.int64(record.createdMs);
}

// Hot path: one entry may have 10,000 of these records, and spreads take several times as long.
export function readPartition(reader: ByteReader, version: number): PartitionRecord {
  const { topicId, index } = readKey(reader);
  const replicas = readNodes(reader);
  const { isr, leader, leaderEpoch, partitionEpoch } = readLeadership(reader);
  const record: PartitionRecord = {
    type: 'partition',
    topicId,
    index,
    replicas,
    isr,
    leader,
    leaderEpoch,
    partitionEpoch,
    eligible: version === 1 ? NO_NODES : readNodes(reader),
    adding: version === 1 ? NO_NODES : readNodes(reader),
    removing: version === 1 ? NO_NODES : readNodes(reader),
    transactionsFrom: version < 3 ? undefined : readOptionalEpoch(reader),
    uncleanEpoch: version < 4 ? undefined : readOptionalEpoch(reader),
    createdMs: version < 5 ? undefined : reader.int64(),
  };
  if (!isr.every((node) => replicas.includes(node))) {
    throw new CorruptError('a partition has in-sync replicas that are not its replicas');
  }
  checkVersion(version, partitionVersion(record));
  return record;
}

/**
 * Version 3 has the fields of version 2, and is an unclean election.
 *
 *     topic id | index int32 | isr nodes | leader int32 (-1: none) | leader epoch int32 |
 *     partition epoch int32
 *     version 2: eligible nodes | 0 int8, or 1 int8 and replicas nodes | adding nodes | removing nodes
 */
export function writePartitionChange(out: ByteWriter, record: PartitionChangeRecord): void {
  writeKey(out, record);
  writeLeadership(out, record);
  if (partitionChangeVersion(record) === 1) return;
  writeNodes(out, record.eligible);
  const { assignment } = record;
  out.int8(assignment === undefined ? 0 : 1);
  if (assignment === undefined) return;
  writeNodes(out, assignment.replicas);
  writeNodes(out, assignment.adding);
  writeNodes(out, assignment.removing);
}

export function readPartitionChange(reader: ByteReader, version: number): PartitionChangeRecord {
  const { topicId, index } = readKey(reader);
  const { isr, leader, leaderEpoch, partitionEpoch } = readLeadership(reader);
  const record: PartitionChangeRecord = {
    type: 'partition-change',
    topicId,
    index,
    isr,
    leader,
    leaderEpoch,
    partitionEpoch,
    eligible: version === 1 ? NO_NODES : readNodes(reader),
    ...(version === 1 ? {} : readAssignment(reader)),
    ...(version === 3 && { isUnclean: true }),
  };
  checkVersion(version, partitionChangeVersion(record));
  return record;
}

function readOptionalEpoch(reader: ByteReader): LeaderEpoch | undefined {
  const epoch = reader.int32();
  if (epoch < NONE) throw new CorruptError(`a partition claims the leader epoch ${epoch}`);
  return epoch === NONE ? undefined : leaderEpoch(epoch);
}

function readAssignment(reader: ByteReader): { readonly assignment?: ReplicaAssignment } {
  const flag = reader.int8();
  if (flag !== 0 && flag !== 1) throw new CorruptError(`an assignment has the flag ${flag}`);
  if (flag === 0) return {};
  const replicas = readNodes(reader);
  if (replicas.length === 0) throw new CorruptError('a partition is assigned no replica');
  return { assignment: { replicas, adding: readNodes(reader), removing: readNodes(reader) } };
}

function checkVersion(version: number, needed: number): void {
  if (version === needed) return;
  throw new CorruptError('a record of a partition is of a later version than it needs');
}

type Key = Pick<PartitionRecord, 'topicId' | 'index'>;
type Leadership = Pick<PartitionRecord, 'isr' | 'leader' | 'leaderEpoch' | 'partitionEpoch'>;

function writeKey(out: ByteWriter, { topicId, index }: Key): void {
  out.utf8(topicId);
  out.int32(index);
}

const readKey = (reader: ByteReader): Key => ({
  topicId: readTopicId(reader),
  index: readCount(reader),
});

function writeLeadership(out: ByteWriter, leadership: Leadership): void {
  writeNodes(out, leadership.isr);
  out.int32(leadership.leader ?? NONE);
  out.int32(leadership.leaderEpoch);
  out.int32(leadership.partitionEpoch);
}

function readLeadership(reader: ByteReader): Leadership {
  const isr = readNodes(reader);
  const leader = reader.int32();
  if (leader < NONE) throw new CorruptError(`a partition claims the leader ${leader}`);
  return {
    isr,
    leader: leader === NONE ? null : nodeId(leader),
    leaderEpoch: leaderEpoch(readCount(reader)),
    partitionEpoch: readCount(reader),
  };
}
