import { expect, test } from 'vitest';
import { FetchOnce } from '../../../../../src/core/broker/fetch/fetch-once.ts';
import { keyedBatch, recordsIn } from '../../log/log-world.ts';
import { ReplicaWorld } from '../../replication/replica-world.ts';

/**
 * A partition of which a run of batches at the start, and the first records of another, are gone.
 */
async function compacted() {
  const world = await ReplicaWorld.open([1]);
  const { logs, partition } = world.replica(1);
  logs.topicConfig = { ...logs.topicConfig, cleanupPolicy: ['compact'], segmentBytes: 1 << 20 };
  logs.log.updateConfig(logs.topicConfig);
  world.elect(1, 1, { minInSync: 1 });
  const write = (...records: [string, string][]) => partition.append(keyedBatch(records), 'client');
  for (let at = 0; at < 20; at++) write(['a', `${at}`]);
  write(['b', '1'], ['a', 'x'], ['a', 'y']);
  write(['a', 'last']);
  await world.replicated(1);
  logs.log.roll();
  write(['end', 'x']);
  await world.pass(60_000);
  const fetch = (offset: number, maxBytes: number) => {
    const request = { topic: 'orders', partition: 0, offset, maxBytes, leaderEpoch: -1 };
    const { timers, clock } = logs.env;
    const terms = { minBytes: 1, maxBytes, maxWaitMs: 100 };
    const lookup = () => ({ partition });
    const { answered } = new FetchOnce(timers, clock, lookup, [request], terms);
    return world.scheduler.complete(answered);
  };
  return { fetch };
}

test('an answer has a record that the reader lacks, whatever compaction has left before it', async () => {
  const { fetch } = await compacted();
  for (const [offset, first] of [
    [0, '20:b=1'],
    [7, '20:b=1'],
    [21, '23:a=last'],
  ] as const) {
    const [response] = await fetch(offset, 70);
    const records = recordsIn(response!.batches.map((bytes) => bytes.slice()));
    expect(records[0]).toBe(first);
  }
});
