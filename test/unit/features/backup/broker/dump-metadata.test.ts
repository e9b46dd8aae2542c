import { expect, test } from 'vitest';
import {
  LOWEST_LEVEL,
  METADATA_VERSION,
  NEWEST_LEVEL,
} from '../../../../../src/base/model/features.ts';
import { emptyImage, replayAll, topicByName } from '../../../../../src/core/metadata/image.ts';
import { decodeMetadataRecord } from '../../../../../src/core/metadata/metadata-record-codec.ts';
import { dumpMetadata } from '../../../../../src/features/backup/broker/dump-metadata.ts';
import { ClusterMetadata } from '../../../../support/cluster-metadata.ts';

function dumpedFor(maxLevel: number) {
  const cluster = ClusterMetadata.formed();
  cluster.register(1, 'first');
  cluster.topic('t', [1]);
  const { topicId } = topicByName(cluster.image, 't');
  cluster.write([{ type: 'topic-config', topicId, key: 'witness.wait.ms', value: '1000' }]);
  const records = dumpMetadata(cluster.image, maxLevel).map(decodeMetadataRecord);
  return replayAll(emptyImage, records, cluster.image.position - 1);
}

test.for([
  [LOWEST_LEVEL, LOWEST_LEVEL],
  [NEWEST_LEVEL, NEWEST_LEVEL],
  [NEWEST_LEVEL + 1, NEWEST_LEVEL],
])('a command that reads up to level %i gets the topics at level %i', ([maxLevel, level]) => {
  const image = dumpedFor(maxLevel);
  expect(image.features.get(METADATA_VERSION)).toBe(level);
  expect(topicByName(image, 't').configs.get('witness.wait.ms')).toBe('1000');
});

test.for([0, LOWEST_LEVEL - 1])('a command with max_level %i is told to update', (maxLevel) => {
  expect(() => dumpedFor(maxLevel)).toThrow('update the command');
});
