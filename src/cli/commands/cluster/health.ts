import type { Command } from 'commander';
import { BRIEFLY, orNothing } from '../../../client/admin/briefly.ts';
import { describesAll } from '../../../client/admin/describes-all.ts';
import { replacedHistories } from '../../../client/admin/replaced-histories.ts';
import {
  type OldestTransaction,
  oldestOf,
  surveyTransactions,
} from '../../../client/admin/transaction-survey.ts';
import { errorText } from '../../../client/error-text.ts';
import { VarveError } from '../../../client/errors.ts';
import type { Admin, QueueDescription } from '../../../client/main.ts';
import { usersFirst } from '../../../metadata/image.ts';
import { type Ailment, ailments, problemsOf } from '../../../metadata/partition-health.ts';
import { QUEUE_STATE_TOPIC, redriveTopicOf } from '../../../metadata/queues.ts';
import { unfinishedUpgrade } from '../../../model/features.ts';
import { partitionName } from '../../../model/ids.ts';
import { nameList } from '../../../model/name-list.ts';
import { printable } from '../../../model/printable.ts';
import {
  copiesOf,
  observer,
  STALE,
  silenceText,
  silentIdsOf,
  versionsText,
  withFewCopies,
} from '../../../operations/observed.ts';
import type { PartitionDescription } from '../../../rpc/generated/varve/v1/admin.ts';
import { formatColumns } from '../../columns.ts';
import type { CommandContext } from '../../command-context.ts';
import { withClient } from '../../connection.ts';
import { addAdminOptions } from '../../declare.ts';
import { CommandError, ExitCode } from '../../exit-code.ts';
import { successes } from '../../outcomes.ts';
import { formatAge } from '../../progress.ts';

const HIDDEN = `you would see only some partitions, which says nothing about the cluster; to see all, run: varve acl grant NAME --operation Describe --topic '*' --group '*'`;

const QUEUES_AT_A_TIME = 32;

const HEAD = ['TOPIC', 'PARTITION', 'LEADER', 'REPLICAS', 'IN-SYNC', 'OFFLINE', 'PROBLEM'];

export function addHealth(noun: Command, context: CommandContext): void {
  const health = noun
    .command('health')
    .description('show partitions that lack a leader or replicas; fails if there are any');
  // Fails if there are any, or no controller answers. A queue with an obstacle, an overdue
  // transaction or a bucket that is away is only a warning: rolling updates wait for this command,
  // and none of these must stop them.
  addAdminOptions(health).action((options) =>
    withClient(context, options, async (client) => {
      const { output, errors, signal } = context;
      const admin = client.admin();
      // The partitions of a queue's redriven jobs are shown to those who may describe the queue.
      for (const resource of ['topic', 'group'] as const)
        if (!(await describesAll(admin, resource, { signal })))
          throw new CommandError(ExitCode.refused, HIDDEN);
      const survey = await admin.surveyCluster({ signal });
      const { controllerId, isStale } = survey;
      const topics = successes(await admin.describeTopics([], { signal })).sort((a, b) =>
        usersFirst(a.name, b.name),
      );
      const all = topics.flatMap(({ name, partitions }) =>
        partitions
          .map(observer(survey))
          .map((each) => ({ topic: name, ...each, problems: problemsOf(each) })),
      );
      const blockedCount = all.filter(({ isBlocked }) => isBlocked).length;
      const fewCopies = topics.flatMap(({ name: topic, partitions }) =>
        withFewCopies(partitions, survey.brokers.length).map((each) => ({
          topic,
          partition: each.partition,
          copies: copiesOf(each),
        })),
      );
      const silence = silenceText(survey);
      if (silence !== '' && !isStale)
        errors.tell(
          `warning: ${silence} from here, although the controller has not fenced ${silentIdsOf(survey).length === 1 ? 'it' : 'them'}\n`,
        );
      const ailing = all.filter(({ problems }) => problems.length > 0);
      const isHealthy = ailing.length === 0 && !isStale;
      if (isHealthy && fewCopies.length > 0)
        errors.tell(
          `warning: a single copy, or fewer than the rest of the topic: ${nameList(fewCopies.map(partitionName))}; varve topic alter NAME --replication-factor N adds copies\n`,
        );
      const closed = topics.filter(({ restore }) => restore?.isRunning).map(({ name }) => name);
      if (closed.length > 0)
        errors.tell(
          `warning: no client can use ${nameList(closed)} until "varve backup restore" has ended; if it was interrupted, run it again\n`,
        );
      const deleted = (await orNothing(admin.listDeletedTopics({ ...BRIEFLY, signal }))) ?? [];
      const unfinished = unfinishedUpgrade(survey.metadataVersion, survey.brokers);
      const warnings = replacedHistories(deleted.filter(({ isNameTaken }) => isNameTaken)).concat(
        unfinished ?? [],
        isHealthy ? await tierWarnings(admin, signal) : [],
      );
      for (const text of warnings) errors.tell(`warning: ${text}\n`);
      // Offline partitions would explain the obstacles, and delay the answer. Older brokers know no
      // queues.
      const asksQueues = isHealthy && topics.some(({ name }) => isOfQueues(name));
      const queues = asksQueues ? await heldUpQueues(admin, signal) : [];
      for (const { name, obstacles, heldTopics, paused } of queues) {
        if (paused)
          errors.tell(
            `warning: queue ${name} is paused; to go on, run: varve queue resume ${name}\n`,
          );
        if (obstacles.length > 0)
          errors.tell(`warning: queue ${name} is held up: ${printable(obstacles[0]!)}\n`);
        if (heldTopics.length > 0)
          errors.tell(
            `warning: queue ${name} holds back the retention of ${heldTopics.join(', ')}; ${paused ? 'resume it' : 'start workers'}, or reset or delete the queue\n`,
          );
      }
      const oldestTransaction = isHealthy ? await checkTransactions(admin, context) : null;
      const count = (ailment: Ailment): number =>
        ailing.filter(({ problems }) => problems.includes(ailment)).length;
      if (options.json) {
        await output.writeJson({
          healthy: isHealthy,
          controllerId,
          partitionCount: all.length,
          offlineCount: count('offline'),
          belowMinimumCount: count('below-minimum'),
          underReplicatedCount: count('under-replicated'),
          partitions: ailing,
          queues,
          oldestTransaction,
          warnings,
          metadataVersion: survey.metadataVersion ?? null,
          nodes: survey.brokers.map(({ nodeId, version = null, maxLevel = null }) => ({
            nodeId,
            version,
            maxLevel,
          })),
          stale: isStale,
          silentBrokers: silentIdsOf(survey),
          blockedCount,
          fewCopies,
        });
      } else if (isHealthy) {
        const but =
          fewCopies.length === 0
            ? ''
            : `, but ${fewCopies.length} ${fewCopies.length === 1 ? 'has' : 'have'} few copies`;
        await output.write(`all is well with ${all.length} partitions${but}\n`);
        if (oldestTransaction?.isOverdue === false)
          await output.write(`the oldest open transaction is ${nameOf(oldestTransaction)}\n`);
      } else if (ailing.length > 0) {
        await output.write(formatColumns(HEAD, ailing.map(row)));
      }
      // Scripts read the standard output, and take any other for a sign of trouble.
      if (!options.json && (errors.isTerminal || unfinished !== undefined))
        errors.tell(`${printable(versionsText(survey))}\n`);
      if (isHealthy) return;
      const found = ailments.map((each) => `${count(each)} ${each}`).join(', ');
      const detail = `of ${all.length} partitions are ${found}`;
      if (!isStale) throw new CommandError(ExitCode.failure, detail);
      const counting = silence === '' ? '' : `; ${silence}, which counts as down here`;
      errors.tell(`warning: ${STALE}${counting}\n`);
      throw new CommandError(
        ExitCode.failure,
        `there is no controller (varve quorum describe); ${detail}; writes with acks=all wait in ${blockedCount}`,
      );
    }),
  );
}

async function tierWarnings(admin: Admin, signal: AbortSignal): Promise<string[]> {
  const tiers = await orNothing(admin.describeTiers({ ...BRIEFLY, signal }));
  const [first] = tiers?.hasUrl ? tiers.problems : [];
  return first === undefined ? [] : [`tiered storage: ${printable(first)}; see varve tier status`];
}

/** Returns the oldest open transaction, and warns if it is overdue. */
async function checkTransactions(
  admin: Admin,
  { env, errors, signal }: CommandContext,
): Promise<OldestTransaction | null> {
  const missed = (error: VarveError): void => {
    // Older brokers know no transactions.
    if (error.code !== 'UNSUPPORTED_VERSION')
      errors.tell(`warning: not all transactions were checked: ${errorText(error)}\n`);
  };
  try {
    const survey = await surveyTransactions(admin, env.clock.wallMs(), { signal });
    survey.errors.forEach(missed);
    const oldest = oldestOf(survey);
    if (oldest?.isOverdue)
      errors.tell(
        `warning: an overdue transaction holds readers back: ${nameOf(oldest)}; see varve transaction list\n`,
      );
    return oldest;
  } catch (error) {
    if (signal.aborted || !VarveError.is(error)) throw error;
    missed(error);
    return null;
  }
}

const nameOf = ({ transactionalId, partition, ageMs }: OldestTransaction): string =>
  `${printable(transactionalId ?? 'one without a known id')}${partition === null ? '' : ` in ${partition}`}, open for ${formatAge(ageMs)}`;

const isOfQueues = (topic: string): boolean =>
  topic === QUEUE_STATE_TOPIC || topic.startsWith(redriveTopicOf(''));

async function heldUpQueues(admin: Admin, signal: AbortSignal) {
  const heldUp: (Pick<QueueDescription, 'name' | 'obstacles' | 'heldTopics'> & {
    paused?: true;
  })[] = [];
  const check = async ({ name }: { readonly name: string }): Promise<void> => {
    try {
      const { obstacles, heldTopics, paused } = await admin.describeQueue(name, { signal });
      if (obstacles.length + heldTopics.length > 0 || paused)
        heldUp.push({ name, obstacles, heldTopics, ...(paused && { paused }) });
    } catch (error) {
      if (signal.aborted || !VarveError.is(error)) throw error;
      if (error.code !== 'UNKNOWN_QUEUE')
        heldUp.push({ name, obstacles: [errorText(error)], heldTopics: [] });
    }
  };
  const queues = await admin.listQueues({ signal });
  for (let at = 0; at < queues.length; at += QUEUES_AT_A_TIME)
    await Promise.all(queues.slice(at, at + QUEUES_AT_A_TIME).map(check));
  return heldUp.sort((a, b) => a.name.localeCompare(b.name));
}

const row = (
  each: PartitionDescription & { readonly topic: string; readonly problems: readonly Ailment[] },
) => [
  each.topic,
  each.partition,
  each.leaderId < 0 ? 'none' : String(each.leaderId),
  ...[each.replicaIds, each.isrIds, each.offlineIds, each.problems].map((list) => list.join(',')),
];
