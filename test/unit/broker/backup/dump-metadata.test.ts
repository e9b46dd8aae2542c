import { expect, test } from 'vitest';
import { dumpMetadata } from '../../../../src/broker/backup/dump-metadata.ts';
import { topicByName } from '../../../../src/metadata/image.ts';
import { ClusterMetadata } from '../../../support/cluster-metadata.ts';

test('a command from before witness.wait.ms does not get it, as its restore would refuse it', () => {
  const cluster = ClusterMetadata.formed();
  cluster.register(1, 'first');
  cluster.topic('t', [1]);
  const { topicId } = topicByName(cluster.image, 't');
  cluster.write([{ type: 'topic-config', topicId, key: 'witness.wait.ms', value: '1000' }]);
  const hasIt = (level) => Buffer.concat(dumpMetadata(cluster.image, level)).includes('witness');
  expect([7, 8].map(hasIt)).toEqual([false, true]);
});
