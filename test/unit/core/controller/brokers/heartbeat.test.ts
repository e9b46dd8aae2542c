import { expect, test } from 'vitest';
import { Errors } from '../../../../../src/base/model/errors.ts';
import { brokerEpoch } from '../../../../../src/base/model/ids.ts';
import { ClusterMetadata } from '../../../../support/cluster-metadata.ts';

test('a broker comes into service when it knows of its registration', () => {
  const cluster = ClusterMetadata.formed();
  const epoch = cluster.register(1, 'i', { isFenced: true });
  const behind = { isFenced: true, isCaughtUp: false, shouldShutdown: false };
  expect(cluster.heartbeat(1, { currentPosition: epoch })).toEqual(behind);
  expect(cluster.broker(1)).toMatchObject({ state: 'fenced', servedEpoch: -1 });
  const there = { isFenced: false, isCaughtUp: true, shouldShutdown: false };
  expect(cluster.heartbeat(1, { currentPosition: epoch + 1 })).toEqual(there);
  expect(cluster.broker(1)).toMatchObject({ state: 'unfenced', servedEpoch: epoch });
  const { image } = cluster;
  expect(cluster.heartbeat(1)).toEqual(there);
  expect(cluster.image).toBe(image);
});

test('a broker that wants to be fenced leads nothing until it wants it no more', () => {
  const cluster = ClusterMetadata.formed();
  cluster.register(1, 'i');
  cluster.topic('t', [1]);
  expect(cluster.heartbeat(1, { wantsFence: true })).toMatchObject({ isFenced: true });
  expect(cluster.leaders).toEqual(['none@1']);
  expect(cluster.heartbeat(1, { wantsFence: true })).toMatchObject({ isFenced: true });
  expect(cluster.heartbeat(1)).toMatchObject({ isFenced: false });
  expect(cluster.leaders).toEqual(['1@2']);
});

test('a heartbeat of an incarnation that is not the newest changes nothing', () => {
  const cluster = ClusterMetadata.formed();
  const old = cluster.register(1, 'first', { isFenced: true });
  cluster.register(1, 'second', { isFenced: true });
  const { image } = cluster;
  for (const epoch of [old, brokerEpoch(99)]) {
    expect(() => cluster.heartbeat(1, { brokerEpoch: epoch })).toThrow(
      expect.objectContaining({ error: Errors.STALE_BROKER_EPOCH }),
    );
  }
  expect(() => cluster.heartbeat(1, { brokerEpoch: old })).toThrow(
    `broker 1 comes with broker epoch ${old}, it is ${old + 1}; it has to register anew`,
  );
  expect(cluster.image).toBe(image);
  const unknown = ClusterMetadata.formed();
  expect(() => unknown.heartbeat(1, { brokerEpoch: old })).toThrow('it is not registered');
});

test('a broker whose partitions nobody else can lead is fenced and stops at once', () => {
  const cluster = ClusterMetadata.formed();
  cluster.register(1, 'i');
  cluster.register(2, 'i');
  cluster.topic('t', [1], [2]);
  const stopped = { isFenced: true, isCaughtUp: true, shouldShutdown: true };
  expect(cluster.heartbeat(1, { wantsShutdown: true })).toEqual(stopped);
  expect(cluster.leaders).toEqual(['none@1', '2@0']);
  expect(cluster.heartbeat(1, { wantsShutdown: true })).toEqual(stopped);
});

test('a broker that hands over what it leads stops with the heartbeat after that', () => {
  const cluster = ClusterMetadata.formed();
  cluster.register(1, 'i');
  cluster.register(2, 'i');
  cluster.topic('t', [1, 2]);
  const leaving = { isFenced: false, shouldShutdown: false };
  expect(cluster.heartbeat(1, { wantsShutdown: true })).toMatchObject(leaving);
  expect(cluster.broker(1).state).toBe('shutting-down');
  expect(cluster.leaders).toEqual(['2@1']);
  // It is not given anything back, even if it were to change its mind.
  expect(cluster.heartbeat(1)).toMatchObject(leaving);
  const stopped = { isFenced: true, shouldShutdown: true };
  expect(cluster.heartbeat(1, { wantsShutdown: true })).toMatchObject(stopped);
  expect(cluster.leaders).toEqual(['2@1']);
});

test('a broker that was fenced is back only when it knows of that', () => {
  const cluster = ClusterMetadata.formed();
  cluster.register(1, 'i');
  const { position: before } = cluster.image;
  cluster.heartbeat(1, { wantsShutdown: true });
  // On its way since before it asked to stop.
  const late = { isFenced: true, isCaughtUp: false, shouldShutdown: false };
  expect(cluster.heartbeat(1, { currentPosition: before })).toEqual(late);
  expect(cluster.heartbeat(1, { currentPosition: before + 1 })).toMatchObject({ isFenced: false });
});

test('a broker does not come to lead what is damaged on it while others have it', () => {
  const cluster = ClusterMetadata.formed();
  for (const id of [1, 2]) cluster.register(id, 'first');
  cluster.topic('t', [2, 1], [1], [2, 1]);
  cluster.fence(1);
  cluster.fence(2);
  const partitions = () =>
    [...cluster.image.topics.values()][0].partitions.map(
      ({ leader, isr, eligible }) => `${leader} [${isr}] (${eligible})`,
    );
  expect(partitions()).toEqual(['null [2] (1)', 'null [1] ()', 'null [2] (1)']);
  const [{ topicId }] = [...cluster.image.topics.values()];
  const damaged = [0, 1, 7].map((partition) => ({ topicId, partition }));
  expect(cluster.heartbeat(1, { damaged })).toMatchObject({ isFenced: true });
  expect(cluster.heartbeat(1, { damaged })).toMatchObject({ isFenced: false });
  expect(partitions()).toEqual(['null [2] ()', '1 [1] ()', '1 [1] (2)']);
  cluster.heartbeat(2);
  expect(partitions()).toEqual(['2 [2] ()', '1 [1] ()', '1 [1] (2)']);
});

test('who leads forgets what it has heard of a damaged replica, also if that is out of sync', () => {
  const cluster = ClusterMetadata.formed();
  for (const id of [1, 2, 3]) cluster.register(id, 'first');
  cluster.topic('t', [1, 2, 3]);
  cluster.fence(3);
  cluster.heartbeat(3);
  const [{ topicId }] = [...cluster.image.topics.values()];
  expect(cluster.leaders).toEqual(['1@0']);
  cluster.heartbeat(3, { damaged: [{ topicId, partition: 0, isReadable: true }] });
  expect(cluster.leaders).toEqual(['1@1']);
});

test('a broker goes on to lead what is damaged on it until another one can', () => {
  const cluster = ClusterMetadata.formed();
  for (const id of [1, 2]) cluster.register(id, 'first');
  cluster.topic('t', [1, 2]);
  cluster.fence(2);
  const [{ topicId }] = [...cluster.image.topics.values()];
  const damaged = [{ topicId, partition: 0, isReadable: true }];
  cluster.heartbeat(1, { damaged });
  expect(cluster.leaders).toEqual(['1@0']);
  cluster.heartbeat(2);
  cluster.heartbeat(1, { damaged });
  expect(cluster.leaders).toEqual(['2@1']);
});
