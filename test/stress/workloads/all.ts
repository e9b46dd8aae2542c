import { backups } from './backups.ts';
import { events } from './events.ts';
import { jobs } from './jobs.ts';
import { kafka } from './kafka.ts';
import { tiers } from './tiers.ts';
import { topicChanges } from './topic-changes.ts';
import { transactions } from './transactions.ts';
import type { Run, Workload } from './workload.ts';

export const WORKLOADS: Readonly<Record<string, Workload>> = {
  transactions,
  jobs,
  events,
  'topic changes': topicChanges,
  backups,
  'tiered storage': tiers,
  "Kafka's protocol": kafka,
};

/** Runs all at once, and prints what each has found. True if all is right. */
export async function runWorkloads(run: Run): Promise<boolean> {
  const findings = await Promise.all(
    Object.entries(WORKLOADS).map(async ([name, each]) => ({ name, ...(await each.run(run)) })),
  );
  for (const { name, text, isRight } of findings)
    console.log(`${isRight ? '' : 'WRONG '}${name}: ${text}`);
  return findings.every(({ isRight }) => isRight);
}
