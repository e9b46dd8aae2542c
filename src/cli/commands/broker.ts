import type { Command } from 'commander';
import { unfinishedUpgrade } from '../../base/model/features.ts';
import { partitionName } from '../../base/model/ids.ts';
import { formatAddress } from '../../base/rpc/address.ts';
import { outcomesOf } from '../../client/admin/failed-items.ts';
import { type ListedPartition, listPartitions } from '../../client/admin/partitions.ts';
import { observer, STALE, stateOf } from '../../client/health/observed.ts';
import { moveImpacts, replacementImpacts } from '../../tools/operations/assess-impact.ts';
import { hasLoss } from '../../tools/operations/impact.ts';
import { validated } from '../../tools/operations/validation.ts';
import { addAdminAction, addNoun } from '../arguments/declare.ts';
import { wholeNumber } from '../arguments/option-values.ts';
import { untilMoved } from '../cluster/until-moved.ts';
import type { CommandContext } from '../command-context.ts';
import { formatColumns } from '../output/columns.ts';
import { successes, throwIfAnyFailed } from '../output/outcomes.ts';
import { confirming } from '../warnings/confirm.ts';
import { askingOf, warnOfImpact } from '../warnings/warn-of-impact.ts';

const BROKER_HELP = `
To take brokers out for good: drain them, stop their nodes, and remove them. That also takes them out of
the quorum. A drained broker gets no new replicas until
"varve config unset cordoned.log.dirs --node NODE-ID".`;

const REPLACE_HELP = `
Unless cluster.repair is off, a node with an empty folder is usually let in without this command.
For a node that is stopped and whose data directory is gone for good. Start it afterwards as before, with
an empty one: it gets its place in the quorum back, and its partitions from the other brokers.`;

const nodeIds = (text: string, before: readonly number[] | undefined): number[] => [
  ...new Set([...(before ?? []), wholeNumber(0)(text)]),
];

/** Scripts read `nodeId` if they have named one. */
const idsOf = (ids: readonly number[]) =>
  ids.length === 1 ? { nodeId: ids[0] } : { nodeIds: ids };

export function addBroker(program: Command, context: CommandContext): void {
  const noun = addNoun(program, 'broker', 'show, empty and remove brokers');
  noun.addHelpText('after', BROKER_HELP);
  const list = noun
    .command('list')
    .description('show all brokers, and how many partitions each holds and leads');
  addAdminAction(list, context, async (admin, { signal }) => {
    const { errors } = context;
    const survey = await admin.surveyCluster({ signal });
    const known = await listPartitions(admin, { signal, withHidden: true });
    const partitions = known.map(observer(survey));
    const rows = survey.brokers.map((broker) => {
      const { nodeId, rack, isInService, isSilent, version = null, maxLevel = null } = broker;
      const replicas = partitions.filter(({ replicaIds }) => replicaIds.includes(nodeId)).length;
      const leads = partitions.filter(({ leaderId }) => leaderId === nodeId).length;
      // A controller would have fenced a silent broker, unless it still hears it.
      const inService = isInService && !(survey.isStale && isSilent);
      return {
        nodeId,
        address: formatAddress(broker),
        rack,
        inService,
        replicas,
        leads,
        state: stateOf(survey, broker, replicas),
        stale: survey.isStale,
        version,
        maxLevel,
        metadataVersion: survey.metadataVersion ?? null,
      };
    });
    if (survey.isStale) errors.tell(`warning: ${STALE}; see varve cluster health\n`);
    const unfinished = unfinishedUpgrade(survey.metadataVersion, survey.brokers);
    if (unfinished !== undefined) errors.tell(`warning: ${unfinished}\n`);
    const cells = rows.map(
      ({ nodeId, address, rack, state, replicas, leads, version, maxLevel }) => [
        nodeId,
        address,
        state,
        replicas,
        leads,
        rack || '-',
        version ?? '-',
        maxLevel === null ? '-' : `${survey.metadataVersion} of ${maxLevel}`,
      ],
    );
    const head = ['BROKER', 'ADDRESS', 'STATE', 'REPLICAS', 'LEADS', 'RACK', 'VERSION', 'LEVEL'];
    return { json: rows, text: formatColumns(head, cells) };
  });

  const drain = noun
    .command('drain')
    .description('move all partitions of brokers to others, and wait for that')
    .argument('<NODE-ID...>', 'numbers of the nodes', nodeIds)
    .option('--no-wait', 'end when the moves have begun')
    .option('--dry-run', 'only show what would move')
    .option('--yes', 'confirm a loss, and do not ask after a warning');
  addAdminAction(drain, context, async (admin, { signal }, drainedIds, options) => {
    const { wait, dryRun = false } = options;
    const { errors } = context;
    const drained = { drainedIds };
    const brokers = `broker ${drainedIds.join(', ')}`;
    // Validated first: if one partition has nowhere to go, none is moved.
    const { preview: planned, losses } = await validated((force) =>
      outcomesOf(admin.reassignPartitions(drained, { signal, validateOnly: true, force })),
    );
    throwIfAnyFailed(planned, errors);
    const impacts = [...losses, ...(await moveImpacts(askingOf(admin, context), planned))];
    const warned = await warnOfImpact(impacts, options, context);
    const force = options.yes || hasLoss(impacts);
    if (!dryRun)
      throwIfAnyFailed(
        await outcomesOf(admin.reassignPartitions(drained, { signal, force })),
        errors,
      );
    const isWaited = wait && !dryRun;
    const isOnThem = ({ replicaIds }: ListedPartition): boolean =>
      replicaIds.some((id) => drainedIds.includes(id));
    if (isWaited) {
      await untilMoved(
        admin,
        isOnThem,
        (left, progress) => `${brokers} still holds ${left} partitions${progress}`,
        context,
      );
    }
    // The plan lacks the partitions that an earlier drain has begun to move.
    const stored = isWaited ? [] : await listPartitions(admin, { signal, withHidden: true });
    const left = stored.filter(isOnThem).length;
    // A partition that leaves several of them is there once for each, and the last one counts.
    const moves = [
      ...new Map(successes(planned).map((each) => [partitionName(each), each])).values(),
    ];
    const lines = moves.map((move) => `${move.topic}-${move.partition} to ${move.replicaIds}\n`);
    const end = left > 0 ? `has ${left} partitions to move` : 'holds no partition';
    return {
      json: { ...idsOf(drainedIds), left, moves, ...warned },
      text: `${lines.join('')}${brokers} ${end}\n`,
    };
  });

  const remove = noun
    .command('remove')
    .description(
      'forget brokers that are stopped and hold nothing, and take them out of the quorum',
    )
    .argument('<NODE-ID...>', 'numbers of the nodes', nodeIds);
  addAdminAction(remove, context, async (admin, call, ids) => {
    for (const nodeId of ids) await admin.unregisterBroker(nodeId, call);
    return { json: idsOf(ids), text: ids.map((id) => `broker ${id} is removed\n`).join('') };
  });

  const replace = noun
    .command('replace')
    .description('let a node begin again whose data directory is lost')
    .argument('<NODE-ID>', 'number of the node', wholeNumber(0))
    .option('--yes', 'confirm a loss, and do not ask after a warning')
    .addHelpText('after', REPLACE_HELP);
  addAdminAction(replace, context, async (admin, call, nodeId, options) => {
    const impacts = await replacementImpacts(askingOf(admin, context), nodeId);
    const warned = await warnOfImpact(impacts, options, context);
    await confirming({ yes: options.yes || hasLoss(impacts) }, context, (force) =>
      admin.replaceBroker(nodeId, { ...call, force }),
    );
    return {
      json: { nodeId, ...warned },
      text: `node ${nodeId} can be started with an empty data directory now\n`,
    };
  });
}
