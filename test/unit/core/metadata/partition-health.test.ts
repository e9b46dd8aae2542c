import { expect, test } from 'vitest';
import { countAilments, replicaStates } from '../../../../src/core/metadata/partition-health.ts';
import { ClusterMetadata } from '../../../support/cluster-metadata.ts';

const partitionOf = (cluster, index) => [...cluster.image.topics.values()][0].partitions[index];

test('a replica on a broker out of service is offline, and not in sync for anybody', () => {
  const cluster = ClusterMetadata.formed();
  for (const id of [1, 2, 3]) cluster.register(id, 'i');
  cluster.topic('t', [1, 2, 3], [1], [2, 3]);
  const counts = () => Object.values(countAilments(cluster.image));
  expect(counts()).toEqual([0, 0, 0]);

  cluster.fence(1);
  expect(replicaStates(cluster.image, partitionOf(cluster, 0))).toEqual({
    inSync: [2, 3],
    offline: [1],
  });
  // The metadata keep who could lead again.
  expect(partitionOf(cluster, 1)).toMatchObject({ isr: [1], leader: null });
  expect(replicaStates(cluster.image, partitionOf(cluster, 1))).toEqual({
    inSync: [],
    offline: [1],
  });
  expect(counts()).toEqual([1, 1, 2]);

  cluster.fence(2);
  expect(counts()).toEqual([1, 3, 3]);
});
