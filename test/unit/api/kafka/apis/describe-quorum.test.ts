import { expect, test } from 'vitest';
import { Errors } from '../../../../../src/base/model/errors.ts';
import { ConnectionWorld } from '../connection-world.ts';

test('every version tells who keeps the metadata, and of no other topic', async () => {
  const world = await ConnectionWorld.open();
  for (let version = 0; version <= 2; version++) {
    const topics = ['__cluster_metadata', 'a'].map((topicName) => ({
      topicName,
      partitions: [{ partitionIndex: 0 }],
    }));
    const response = await world.ask('DescribeQuorum', version, { topics });
    expect(response.errorCode).toBe(0);
    const [own, other] = response.topics.map(({ partitions }) => partitions[0]);
    expect(own).toMatchObject({ errorCode: 0, leaderId: 1, observers: [] });
    expect(own.currentVoters).toMatchObject([{ replicaId: 1, logEndOffset: own.highWatermark }]);
    if (version === 2) {
      const id = Buffer.from(own.currentVoters[0].replicaDirectoryId).toString('base64url');
      expect(id).toBe(world.world.data.identity.directoryId);
      expect(response.nodes).toMatchObject([{ nodeId: 1 }]);
    }
    const unknown = Errors.UNKNOWN_TOPIC_OR_PARTITION.code;
    expect(other).toMatchObject({ errorCode: unknown, leaderId: -1, currentVoters: [] });
  }
});
