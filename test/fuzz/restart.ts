import { connect } from '../../src/client/main.ts';
import type { BrokerProcess } from '../support/processes.ts';

/**
 * Kills a fuzzed broker and starts it again. It must be able to read all that it has stored, so
 * each shard of each coordinator must load. Returns the violations.
 */
export async function checkRestart(broker: BrokerProcess): Promise<string[]> {
  await broker.kill();
  await broker.start();
  await using client = await connect({ brokers: [broker.address] });
  const admin = client.admin();
  // Each of these calls waits for the shards that it reads.
  const reads = await Promise.allSettled([
    admin.listGroups(),
    admin.listTransactions(),
    ...(await admin.listQueues()).map(({ name }) => admin.describeQueue(name)),
    ...(await admin.listTopics()).map(({ name }) => admin.listSchedules(name)),
  ]);
  const { problems } = await admin.checkHealth();
  return [
    ...reads.flatMap((read) => (read.status === 'rejected' ? [`${read.reason}`] : [])),
    ...problems.filter(({ kind }) => kind === 'partition-stopped').map(({ cause }) => cause),
    ...broker.log.split('\n').filter((line) => line.includes('has failed')),
  ].map((violation) => `after a restart: ${violation}`);
}
