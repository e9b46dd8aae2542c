import { expect, test } from 'vitest';
import { ByteReader, CorruptError } from '../../../../src/base/codec/reader.ts';
import { ByteWriter } from '../../../../src/base/codec/writer.ts';
import { leaderEpoch, nodeId, topicId } from '../../../../src/base/model/ids.ts';
import {
  partitionChangeVersion,
  partitionVersion,
  readPartition,
  readPartitionChange,
  writePartition,
  writePartitionChange,
} from '../../../../src/core/metadata/partition-record-codec.ts';

const nodes = (...ids: number[]) => ids.map(nodeId);
const key = { topicId: topicId('AAAAAAAAAAAAAAAAAAAAAQ'), index: 3 };
const leadership = {
  isr: nodes(1, 2),
  leader: nodeId(1),
  leaderEpoch: leaderEpoch(5),
  partitionEpoch: 9,
};
const partition = {
  ...({ type: 'partition', ...key, replicas: nodes(1, 2, 3), ...leadership } as const),
  eligible: nodes(),
  adding: nodes(),
  removing: nodes(),
};
const change = { type: 'partition-change', ...key, ...leadership, eligible: nodes() } as const;

const written = (write: (out: ByteWriter) => void): ByteReader => {
  const out = new ByteWriter(100);
  write(out);
  return new ByteReader(out.toBytes());
};

test.for([
  ['that stands still', partition, 1],
  ['with an eligible replica', { ...partition, eligible: nodes(3) }, 2],
  ['that moves', { ...partition, adding: nodes(3), removing: nodes(1) }, 2],
  ['without a leader', { ...partition, leader: null }, 1],
] as const)('a partition %s is read as it was written', ([, record, version]) => {
  expect(partitionVersion(record)).toBe(version);
  expect(
    readPartition(
      written((out) => writePartition(out, record)),
      version,
    ),
  ).toEqual(record);
});

test.for([
  ['of the leader', change, 1],
  ['of who is eligible', { ...change, eligible: nodes(3) }, 2],
  [
    'of the replicas',
    { ...change, assignment: { replicas: nodes(2, 4), adding: nodes(4), removing: nodes() } },
    2,
  ],
] as const)('a change %s is read as it was written', ([, record, version]) => {
  expect(partitionChangeVersion(record)).toBe(version);
  const read = readPartitionChange(
    written((out) => writePartitionChange(out, record)),
    version,
  );
  expect(read).toEqual(record);
});

test('a replica in sync that is none is damage, and so is a record of a later version than it needs', () => {
  const stranger = { ...partition, isr: nodes(7) };
  expect(() =>
    readPartition(
      written((out) => writePartition(out, stranger)),
      1,
    ),
  ).toThrow(CorruptError);
  const padded = written((out) => {
    writePartition(out, partition);
    for (let count = 0; count < 12; count++) out.int8(0);
  });
  expect(() => readPartition(padded, 2)).toThrow('later version than it needs');
});
