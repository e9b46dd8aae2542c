import { type Result, runSuite } from '../../check.ts';
import { kafka3Jars, startKafkaCluster } from './kafka-cluster.ts';
import { moveUnderLoad } from './move.ts';
import { addUsers, securedChecks, startSecuredKafka } from './secured.ts';
import { startTieredKafka, tieredChecks } from './tiered.ts';
import { loseRecordsInKafka } from './unclean-election.ts';
import { startWorld } from './world.ts';

const THREE = [1, 2, 3];
const MOVE = 'topics and groups move under load, while the command, a broker and nodes are killed';

export const fromThreeBrokers = {
  name: 'import from Kafka 4',
  prepare: () => startWorld(THREE, (workspace) => startKafkaCluster(workspace, THREE)),
  checks: {
    [MOVE]: (world) => moveUnderLoad(world, ['classic', 'consumer']),
    'an unclean election stops a running copy, and fails a later verification': loseRecordsInKafka,
  },
};

export const fromKafka3 = {
  name: 'import from Kafka 3.1',
  prepare: () =>
    startWorld(THREE, async (workspace) =>
      startKafkaCluster(workspace, [1], { jars: await kafka3Jars() }),
    ),
  checks: { [MOVE]: (world) => moveUnderLoad(world, ['classic']) },
};

export const fromTieredKafka = {
  name: 'import from Kafka 3.7 with tiered storage',
  prepare: () => startWorld([1], startTieredKafka),
  checks: tieredChecks,
};

export const withLogins = {
  name: 'import with logins',
  prepare: () => startWorld([1], startSecuredKafka),
  checks: { "Kafka takes the import's users": addUsers, ...securedChecks },
};

/** `varve kafka import` against Apache Kafka. Each part has clusters of its own. */
export async function runKafkaImport(folder: string): Promise<Result[]> {
  const results: Result[] = [];
  for (const suite of [fromThreeBrokers, fromKafka3, fromTieredKafka, withLogins])
    results.push(...(await runSuite(suite, folder)));
  return results;
}
