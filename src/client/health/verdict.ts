import type { Ailment } from '../../base/model/ailments.ts';
import { upgradeAdvice } from '../../base/model/features.ts';
import { partitionName } from '../../base/model/ids.ts';
import { nameList } from '../../base/model/name-list.ts';
import {
  nodesText,
  type Problem,
  partitionArguments,
  problem,
  severities,
  sickIdsOf,
  start,
} from '../../base/model/problems.ts';
import { spanText } from '../../base/model/quantities.ts';
import { historyAdvice } from '../admin/replaced-histories.ts';
import type { OldestTransaction } from '../admin/transaction-scan.ts';
import { type AilingPartition, type HealthFacts, summedUp } from './facts.ts';
import { STALE, silenceText, silentIdsOf } from './observed.ts';
import { ofQuorum } from './quorum-strength.ts';
import { type Remedies, remediesOf, returnSteps, worded } from './running-nodes.ts';

/**
 * The one list of problems that the command, the console, `checkHealth` and the metric show, the
 * most severe first. Pure.
 */
export function findProblems(facts: HealthFacts): Problem[] {
  const rank = ({ severity }: Problem): number => severities.indexOf(severity);
  const remedies = remediesOf(facts.reported);
  return [
    ...ofBrokers(facts, remedies),
    ...ofPartitions(facts, remedies),
    ...ofQuorum(facts.survey, remedies),
    ...[ofStandby, ofTopics, ofQueues, ofTransactions, ofMissedChecks].flatMap((find) => [
      ...find(facts),
    ]),
  ]
    .map((each) => worded(each, remedies))
    .sort((a, b) => rank(a) - rank(b));
}

function* ofBrokers({ survey, reported }: HealthFacts, remedies: Remedies): Iterable<Problem> {
  const silent = silentIdsOf(survey);
  const down = survey.brokers.filter(({ isInService }) => !isInService).map(({ nodeId }) => nodeId);
  const absent = [...silent, ...down];
  if (survey.isStale)
    yield problem('no-controller', {
      cause:
        silent.length === 0 ? STALE : `${STALE}; ${silenceText(survey)}, which counts as down here`,
      nextStep:
        // A node that is cut off from the others may still answer here.
        remedies.size > 0 && absent.every((id) => remedies.get(id) === 'mend-tls')
          ? 'the nodes run; first mend the TLS handshakes between them'
          : 'start a majority of the voters that "varve quorum describe" lists, and check the network between them',
      nodeIds: absent,
    });
  else if (silent.length > 0)
    yield problem('broker-silent', {
      cause: `${silenceText(survey)} from here, although the controller has not fenced ${silent.length === 1 ? 'it' : 'them'}`,
      nextStep:
        'check the network and the advertised addresses; behind one address, give --load-balanced',
      nodeIds: silent,
    });
  for (const id of down)
    yield problem('broker-down', {
      cause: `node ${id} is out of service`,
      nextStep: start(
        [id],
        `"varve cluster events" and its log say why it left; if it is drained, run "varve broker remove ${id}"`,
      ),
      nodeIds: [id],
    });
  const isPresent = (id: number): boolean =>
    !absent.includes(id) && survey.brokers.some(({ nodeId }) => nodeId === id);
  for (const each of reported) {
    if (each.kind !== 'not-checked' && each.kind !== 'peer-unreached') yield each;
    // Absence explains these, and is named above.
    else if (!each.nodeIds.every(isPresent)) continue;
    // A rolling restart must not go on while a node may have a stopped replica.
    else yield each.kind === 'not-checked' ? problem('replicas-not-checked', each) : each;
  }
  const upgrade = upgradeAdvice(survey.metadataVersion, survey.brokers);
  if (upgrade !== undefined) yield problem('upgrade-unfinished', upgrade);
}

/** Each partition counts once, under its worst ailment. */
function* ofPartitions({ ailing, reported }: HealthFacts, remedies: Remedies): Iterable<Problem> {
  const sickIds = reported.flatMap(sickIdsOf);
  for (const [ailment, alike] of Map.groupBy(ailing, ({ problems }) => problems[0]!))
    yield ofAilment(ailment, alike, sickIds, remedies);
}

/** @param sickIds nodes that another problem names. They may not catch up by themselves */
function ofAilment(
  ailment: Ailment,
  alike: readonly AilingPartition[],
  sickIds: readonly number[],
  remedies: Remedies,
): Problem {
  const idsOf = (pick: (each: AilingPartition) => readonly number[]): number[] =>
    [...new Set(alike.flatMap(pick))].sort((a, b) => a - b);
  const partitions = alike.map(partitionName);
  // A partition without a leader needs a command of its own, and so its name.
  const names = nameList(
    ailment === 'offline'
      ? partitions
      : summedUp(alike).map(([first, ...others]) =>
          others.length === 0
            ? partitionName(first!)
            : `${others.length + 1} partitions of ${first!.topic}`,
        ),
  );
  const down = idsOf(({ offlineIds }) => offlineIds);
  if (ailment === 'offline') {
    const place = partitionArguments(partitions);
    const giveUp = `if no replica with all records can return, "varve partition elect ${place} --unclean" goes on with fewer records, and "varve partition recreate ${place}" with none`;
    return problem('partition-offline', {
      cause: `no leader for ${names}`,
      nextStep: down.length === 0 ? giveUp : start(down, giveUp),
      nodeIds: down,
      partitions,
    });
  }
  const nodeIds = idsOf(({ replicaIds, isrIds, addingIds }) =>
    replicaIds.filter((id) => !isrIds.includes(id) && !addingIds.includes(id)),
  );
  const behind = nodeIds.filter((id) => !down.includes(id) && !sickIds.includes(id));
  const watch =
    behind.length === 0
      ? []
      : [`watch ${nodesText(behind)} catch up with "varve partition describe"`];
  return problem(ailment, {
    cause:
      ailment === 'below-minimum'
        ? `too few replicas of ${names} are in sync for writes with acks=all`
        : `not all replicas of ${names} are in sync`,
    nextStep: [...returnSteps(down, remedies), ...watch, 'stop no other node'].join('; '),
    nodeIds,
    partitions,
  });
}

function* ofStandby({ standby }: HealthFacts): Iterable<Problem> {
  if (standby === undefined || standby.isPromoting) return;
  const { ageMs, maxAgeMs } = standby;
  if (ageMs === null || ageMs > maxAgeMs)
    yield problem('standby-behind', {
      cause:
        ageMs === null
          ? 'this standby has not yet applied its first backup'
          : `the last backup that this standby has applied is ${spanText(ageMs)} old`,
      nextStep:
        'read the output of "varve backup restore --follow", and check with "varve backup list" that backups arrive',
    });
}

function* ofTopics({
  survey,
  standby,
  fewCopies,
  withoutSpare,
  restoring,
  deleted,
  tierProblems,
}: HealthFacts): Iterable<Problem> {
  const partitions = fewCopies.map(partitionName);
  if (partitions.length > 0)
    yield problem('few-copies', {
      cause: `a single copy, or fewer than the rest of the topic: ${nameList(partitions)}`,
      nextStep: 'add copies with "varve topic alter NAME --replication-factor N"',
      partitions,
    });
  // Two brokers have no room for a spare, and `voters-too-few` advises a third.
  if (withoutSpare.length > 0 && survey.brokers.length > 2)
    yield problem('minimum-too-high', {
      cause: `${nameList(withoutSpare)}: writes with acks=all need every replica, so they wait during each restart`,
      nextStep:
        'add copies with "varve topic alter NAME --replication-factor N", or lower min.insync.replicas',
    });
  if (restoring.length > 0 && (standby === undefined || standby.isPromoting))
    yield problem('restore-unfinished', {
      cause: `no client can use ${nameList(restoring)} until "varve backup restore" or "varve kafka import" has ended`,
      nextStep: 'if it was interrupted, run it again',
    });
  for (const advice of historyAdvice(deleted.filter(({ isNameTaken }) => isNameTaken)))
    yield problem('history-replaced', advice);
  if (tierProblems.length > 0)
    yield problem('tiered-storage', {
      cause: `tiered storage: ${tierProblems[0]}`,
      nextStep: 'see varve tier status',
    });
}

function* ofQueues({ queues }: HealthFacts): Iterable<Problem> {
  for (const { name, obstacles, heldTopics, paused } of queues) {
    if (paused)
      yield problem('queue-paused', {
        cause: `queue ${name} is paused`,
        nextStep: `to go on, run: varve queue resume ${name}`,
      });
    if (obstacles.length > 0)
      yield problem('queue-held-up', {
        cause: `queue ${name} is held up: ${obstacles[0]}`,
        nextStep: `see varve queue describe ${name}`,
      });
    if (heldTopics.length > 0)
      yield problem('queue-holds-retention', {
        cause: `queue ${name} holds back the retention of ${heldTopics.join(', ')}`,
        nextStep: `${paused ? 'resume it' : 'start workers'}, or reset or delete the queue`,
      });
  }
}

function* ofTransactions({ oldestTransaction: oldest }: HealthFacts): Iterable<Problem> {
  if (oldest?.isOverdue)
    yield problem('transaction-overdue', {
      cause: `an overdue transaction holds readers back: ${transactionName(oldest)}, open for ${spanText(oldest.ageMs)}`,
      nextStep: 'see varve transaction list',
      partitions: oldest.partition === null ? [] : [oldest.partition],
    });
}

export const transactionName = ({ transactionalId, partition }: OldestTransaction): string =>
  `${transactionalId ?? 'one without a known id'}${partition === null ? '' : ` in ${partition}`}`;

const ofMissedChecks = ({ missed }: HealthFacts): Problem[] =>
  missed.map((cause) => problem('not-checked', { cause, nextStep: 'check again' }));
