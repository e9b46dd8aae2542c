import type { Command } from 'commander';
import { eventText } from '../../base/model/event-text.ts';
import { printable } from '../../base/model/printable.ts';
import { formatAddress } from '../../base/rpc/address.ts';
import { listPartitions } from '../../client/admin/partitions.ts';
import { stateOf } from '../../client/health/observed.ts';
import { addAdminAction, addAdminOptions, addNoun } from '../arguments/declare.ts';
import { withClient } from '../cluster/connection.ts';
import type { CommandContext } from '../command-context.ts';
import { formatColumns } from '../output/columns.ts';
import { tellIfStale } from '../warnings/stale-notice.ts';
import { addHealth } from './cluster/health.ts';
import { addRebalance } from './cluster/rebalance.ts';

const UPGRADE_HELP = `
To upgrade, stop, update and start one node after the other, then run this once. After that no older
version can join. Topics keep the replicas that they have.`;

export function addCluster(program: Command, context: CommandContext): void {
  const noun = addNoun(program, 'cluster', 'about the cluster');
  const upgrade = noun
    .command('upgrade')
    .description('use what this version can do, when all nodes have it')
    .option('--dry-run', 'only check whether it is possible')
    .addHelpText('after', UPGRADE_HELP);
  addAdminAction(upgrade, context, async (admin, { signal }, options) => {
    const validateOnly = options.dryRun ?? false;
    const upgraded = await admin.upgradeCluster({ signal, validateOnly });
    const { previousVersion: from, metadataVersion: to } = upgraded;
    const done = validateOnly ? 'could be upgraded' : 'is upgraded';
    return {
      json: upgraded,
      text:
        from === to
          ? `the cluster is up to date: metadata version ${to}\n`
          : `the cluster ${done} from metadata version ${from} to ${to}\n`,
    };
  });

  const describe = noun.command('describe').description('show its id, controller and brokers');
  addAdminOptions(describe).action((options) =>
    withClient(context, options, async (client) => {
      const { output, signal } = context;
      const admin = client.admin();
      if (options.json) {
        const { clusterId, controllerId, brokers, fencedBrokers } = await admin.describeCluster({
          signal,
        });
        await output.writeJson({ clusterId, controllerId, brokers, fencedBrokers });
        return;
      }
      const survey = await admin.surveyCluster({ signal });
      const isAnyCordoned = survey.brokers.some(({ isCordoned }) => isCordoned);
      const partitions = isAnyCordoned
        ? await listPartitions(admin, { signal, withHidden: true })
        : [];
      const rows = survey.brokers.map((broker) => {
        const held = partitions.filter(({ replicaIds }) => replicaIds.includes(broker.nodeId));
        return [
          broker.nodeId,
          formatAddress(broker),
          stateOf(survey, broker, held.length),
          broker.rack,
        ];
      });
      const controller = survey.isStale
        ? 'no controller: a majority of the voters has to run (varve quorum describe)'
        : `controller ${survey.controllerId}`;
      const table = formatColumns(['BROKER', 'ADDRESS', 'STATE', 'RACK'], rows);
      await output.write(`cluster ${survey.clusterId}, ${controller}\n${table}`);
    }),
  );

  addHealth(noun, context);
  addRebalance(noun, context);

  const listEvents = noun
    .command('events')
    .description(
      'show the latest fences, changes of leaders and changes of settings, with reasons',
    );
  addAdminAction(listEvents, context, async (admin, call) => {
    const events = await admin.listClusterEvents(call);
    await tellIfStale(admin, context);
    const lines = events.map((event) => `${printable(eventText(event))}\n`);
    return { json: events, text: lines.join('') };
  });
}
