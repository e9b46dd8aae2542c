import { expect, test } from 'vitest';
import { Errors } from '../../../../../src/base/model/errors.ts';
import { ConnectionWorld } from '../connection-world.ts';

test('every version says of each partition whether its leader changed', async () => {
  const world = await ConnectionWorld.open({}, (broker) => broker.createTopic('a'));
  const needless = Errors.ELECTION_NOT_NEEDED.code;
  const unknown = Errors.UNKNOWN_TOPIC_OR_PARTITION.code;
  for (let version = 0; version <= 2; version++) {
    for (const electionType of version === 0 ? [0] : [0, 1]) {
      const ask = (topicPartitions) =>
        world.ask('ElectLeaders', version, { electionType, topicPartitions, timeoutMs: 1000 });
      const asked = [
        { topic: 'a', partitions: [0, 7] },
        { topic: 'b', partitions: [0] },
      ];
      expect((await ask(asked)).replicaElectionResults).toMatchObject([
        {
          topic: 'a',
          partitionResult: [
            { partitionId: 0, errorCode: needless },
            { partitionId: 7, errorCode: unknown },
          ],
        },
        { topic: 'b', partitionResult: [{ partitionId: 0, errorCode: unknown }] },
      ]);
      // All of them, of which none needs it; and none at all.
      for (const none of [null, []]) expect((await ask(none)).replicaElectionResults).toEqual([]);
    }
  }
});
