import { expect, test } from 'vitest';
import { Departures } from '../../../../../src/core/broker/peers/departures.ts';
import { ClusterMetadata } from '../../../../support/cluster-metadata.ts';

test('a departure is recent for nine seconds, whatever changes meanwhile', () => {
  let nowMs = 0;
  const departures = new Departures({ monotonicMs: () => nowMs });
  const cluster = ClusterMetadata.formed();
  for (const id of [1, 2, 3]) cluster.register(id, 'i');
  for (const id of [1, 2]) {
    const before = cluster.image;
    cluster.fence(id);
    departures.follow(before, cluster.image);
    nowMs += 4_000;
  }
  expect(departures.recent).toEqual([1, 2]);
  nowMs += 1_000;
  expect(departures.recent).toEqual([2]);
});
