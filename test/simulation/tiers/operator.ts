import { outcomesOf } from '../../../src/client/admin/failed-items.ts';
import { topicByName } from '../../../src/core/metadata/image.ts';
import { answered } from '../actors/scene.ts';
import { passing } from '../whole/company.ts';
import { EVENTS, JOBS, ORDERS, TOPICS } from './ledger.ts';
import { QUEUE } from './readers.ts';
import type { Stage } from './stage.ts';
import { COMPACTION_LAG_MS } from './writers.ts';

const CALL = { timeoutMs: 3_000 };

export async function setUp({ world, client }: Stage, retentionBytes: number): Promise<void> {
  const random = world.scene.random.fork('topics');
  const admin = client.admin();
  const own = {
    [ORDERS]: { 'key.index': 'lookup', 'retention.ms': -1, 'retention.bytes': retentionBytes },
    [EVENTS]: { 'key.index': 'events', 'max.compaction.lag.ms': COMPACTION_LAG_MS },
    [JOBS]: { 'retention.ms': 100 },
  };
  for (const name of TOPICS) {
    const configs = {
      'remote.storage.enable': 'true',
      'segment.bytes': 16_384,
      // Each replica closes its segments by its own clock, so their boundaries differ.
      'segment.ms': random.pick([3_000, 3_600_000]),
      'local.retention.bytes': random.pick([0, 0, 20_000]),
      ...own[name],
    };
    await answered(world.scene, (options) =>
      admin.createTopic({ name, partitionCount: 1, replicationFactor: 3, configs }, options),
    ).catch(passing('TOPIC_ALREADY_EXISTS'));
  }
  const spec = { topics: [JOBS], attempts: 100, lockMs: 3_000 };
  await answered(world.scene, () => admin.createQueue(QUEUE, spec));
}

export const placementOf = ({ watch }: Stage, topic: string) =>
  topicByName(watch.image, topic)!.partitions[0]!;

/** Asks once for these replicas, and for the first as the leader. */
export async function move(
  { client }: Stage,
  topic: string,
  replicaIds: readonly number[],
): Promise<void> {
  const place = { topic, partition: 0 };
  const admin = client.admin();
  const mayFail = passing('OUTCOME_UNKNOWN');
  await outcomesOf(
    admin.reassignPartitions({ partitions: [{ ...place, replicaIds }] }, { ...CALL, force: true }),
  ).catch(mayFail);
  await admin.electLeaders([place], CALL).catch(mayFail);
}

/** Deletes old orders, and moves leaders and replicas. */
export function operate(stage: Stage): Promise<void> {
  const { ledger, world, client } = stage;
  return stage.repeat('operator', 5_000, async (random) => {
    const orders = ledger.stored(ORDERS);
    if (orders.length > 0 && random.chance(0.25)) {
      const share = random.pick([0.3, 0.3, 1]);
      const beforeOffset = orders[random.below(Math.ceil(share * orders.length))]!.offset!;
      ledger.deletedBefore = Math.max(ledger.deletedBefore, beforeOffset);
      stage.count('deletions of records');
      const deletion = { topic: ORDERS, partition: 0, beforeOffset };
      await outcomesOf(client.admin().deleteRecords([deletion], CALL)).catch(
        passing('OUTCOME_UNKNOWN'),
      );
    } else if (!world.isHealed) {
      const free = [...world.ids];
      const replicaIds = [1, 2, 3].map(() => free.splice(random.below(free.length), 1)[0]!);
      stage.count('moves');
      await move(stage, random.pick(TOPICS), replicaIds);
    }
  });
}
