import type { Command } from 'commander';
import { type Ailment, ailments } from '../../../base/model/ailments.ts';
import { printable } from '../../../base/model/printable.ts';
import { adviceText, isWarning, type Problem } from '../../../base/model/problems.ts';
import { counted } from '../../../base/model/quantities.ts';
import { VarveError } from '../../../client/errors.ts';
import {
  type AilingPartition,
  gatherFacts,
  type HealthFacts,
  seesWholeCluster,
  summedUp,
} from '../../../client/health/facts.ts';
import { silentIdsOf, versionsText } from '../../../client/health/observed.ts';
import { findProblems, transactionName } from '../../../client/health/verdict.ts';
import { leaderText } from '../../../client/health/waits.ts';
import { addAdminOptions } from '../../arguments/declare.ts';
import { brokersOf, withClient } from '../../cluster/connection.ts';
import type { CommandContext } from '../../command-context.ts';
import { CommandError, ExitCode } from '../../exit-code.ts';
import { formatColumns } from '../../output/columns.ts';
import { formatAge } from '../../output/progress.ts';
import { tellWhyUnreachable } from './unreachable.ts';

const HIDDEN = `you would see only some partitions, which says nothing about the cluster; to see all, run: varve acl grant NAME --operation Describe --topic '*' --group '*'`;

const HEAD = ['TOPIC', 'PARTITION', 'LEADER', 'REPLICAS', 'IN-SYNC', 'OFFLINE', 'PROBLEM'];

export function addHealth(noun: Command, context: CommandContext): void {
  const health = noun
    .command('health')
    .description(
      'list the problems of the cluster with their next steps; fails for all but warnings',
    );
  addAdminOptions(health).action((options) =>
    withClient(context, options, async (client) => {
      const { env, output, errors, signal } = context;
      const admin = client.admin();
      if (!(await seesWholeCluster(admin, { signal })))
        throw new CommandError(ExitCode.refused, HIDDEN);
      const facts = await gatherFacts(admin, env.clock.wallMs(), { signal });
      const problems = findProblems(facts);
      if (options.json) await output.writeJson(jsonOf(facts, problems));
      else await output.write(textOf(facts, problems));
      for (const each of problems)
        errors.tell(`${each.severity}: ${printable(adviceText(each))}\n`);
      const isUpgrading = problems.some(({ kind }) => kind === 'upgrade-unfinished');
      // Scripts read the standard output, and take any other for a sign of trouble.
      if (!options.json && (errors.isTerminal || isUpgrading))
        errors.tell(`${printable(versionsText(facts.survey))}\n`);
      // Rolling updates wait for this command, and a warning must not stop them.
      if (!problems.every(isWarning)) throw new CommandError(ExitCode.failure, failureOf(facts));
    }).catch(async (error: unknown) => {
      if (VarveError.is(error) && error.code === 'NETWORK_EXCEPTION')
        await tellWhyUnreachable(brokersOf(options, context), context);
      throw error;
    }),
  );
}

function textOf(facts: HealthFacts, problems: readonly Problem[]): string {
  const { ailing, partitionCount, oldestTransaction: oldest } = facts;
  if (ailing.length > 0) return formatColumns(HEAD, summedUp(ailing).map(row));
  if (!problems.every(isWarning)) return '';
  const verdict =
    problems.length === 0
      ? `all is well with ${partitionCount} partitions\n`
      : `${counted(partitionCount, 'partition')} in sync, with ${counted(problems.length, 'warning')}\n`;
  const standbyAgeMs = facts.standby?.ageMs;
  if (typeof standbyAgeMs === 'number')
    return `${verdict}this is a standby, and its last applied backup is ${formatAge(standbyAgeMs)} old\n`;
  if (oldest?.isOverdue !== false) return verdict;
  return `${verdict}the oldest open transaction is ${printable(transactionName(oldest))}, open for ${formatAge(oldest.ageMs)}\n`;
}

/** Several partitions show their number, and all nodes that any of them has in a column. */
function row(alike: readonly AilingPartition[]): (string | number)[] {
  const { topic, partition, problems } = alike[0]!;
  const isOne = alike.length === 1;
  const cell = (pick: (each: AilingPartition) => readonly (string | number)[]): string => {
    const all = [...new Set(alike.flatMap(pick))].map(String);
    return (isOne ? all : all.sort((a, b) => a.localeCompare(b, 'en', { numeric: true }))).join(
      ',',
    );
  };
  return [
    topic,
    isOne ? partition : `(${alike.length})`,
    cell((each) => [leaderText(each)]),
    cell(({ replicaIds }) => replicaIds),
    cell(({ isrIds }) => isrIds),
    cell(({ offlineIds }) => offlineIds),
    problems.join(','),
  ];
}

const countOf = ({ ailing }: HealthFacts, ailment: Ailment): number =>
  ailing.filter(({ problems }) => problems.includes(ailment)).length;

function failureOf(facts: HealthFacts): string {
  const found = ailments.map((each) => `${countOf(facts, each)} ${each}`).join(', ');
  const detail = `among ${facts.partitionCount} partitions: ${found}`;
  if (facts.survey.isStale)
    return `there is no controller (varve quorum describe); ${detail}; writes with acks=all wait in ${facts.blockedCount}`;
  return facts.ailing.length > 0 ? detail : 'the cluster is not healthy';
}

function jsonOf(facts: HealthFacts, problems: readonly Problem[]): object {
  const { survey } = facts;
  return {
    healthy: problems.every(isWarning),
    problems,
    controllerId: survey.controllerId,
    partitionCount: facts.partitionCount,
    offlineCount: countOf(facts, 'offline'),
    belowMinimumCount: countOf(facts, 'below-minimum'),
    underReplicatedCount: countOf(facts, 'under-replicated'),
    partitions: facts.ailing,
    queues: facts.queues,
    oldestTransaction: facts.oldestTransaction,
    warnings: problems.filter(isWarning).map(adviceText),
    metadataVersion: survey.metadataVersion ?? null,
    nodes: survey.brokers.map(({ nodeId, version = null, maxLevel = null }) => ({
      nodeId,
      version,
      maxLevel,
    })),
    stale: survey.isStale,
    silentBrokers: silentIdsOf(survey),
    blockedCount: facts.blockedCount,
    fewCopies: facts.fewCopies,
    standby: facts.standby,
  };
}
