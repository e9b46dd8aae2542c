import { resolve } from 'node:path';
import { type Command, Option } from 'commander';
import { nameList } from '../../base/model/name-list.ts';
import { BRIEFLY, orNothing } from '../../client/admin/briefly.ts';
import type { QuorumDescription } from '../../client/main.ts';
import type { SurvivorReport } from '../../server/storage/quorum-recovery.ts';
import { addAdminAction, addNoun } from '../arguments/declare.ts';
import { wholeNumber } from '../arguments/option-values.ts';
import { printResult } from '../cluster/with-admin.ts';
import type { CommandContext } from '../command-context.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { formatColumns } from '../output/columns.ts';

const QUORUM_HELP = `
A node is sent the metadata as an observer from when it runs; add-voter lets it vote, which
three or five nodes should do. remove-voter takes out a voter, or an observer that is gone.`;

export function addQuorum(program: Command, context: CommandContext): void {
  const noun = addNoun(program, 'quorum', 'show and change who keeps the metadata');
  noun.addHelpText('after', QUORUM_HELP);
  const describe = noun
    .command('describe')
    .description('show the leader, the voters and observers, and how far each is');
  addAdminAction(describe, context, async (admin, call) => {
    const quorum = await admin.describeQuorum(call);
    const { leaderId, leaderEpoch, commitIndex, appliedIndex, members } = quorum;
    const about = { leaderId, leaderEpoch, commitIndex, appliedIndex };
    const leader = leaderId < 0 ? 'no leader answers' : `leader ${leaderId}`;
    const rows = members.map(({ nodeId, role, matchIndex, lag, heardOf, directoryId }) => [
      nodeId,
      role,
      ...(lag < 0 ? ['?', '?', '?'] : [matchIndex, lag, heardOf ? 'yes' : 'no']),
      directoryId,
    ]);
    return {
      json: { ...about, members: members.map(memberJson) },
      text: [
        `${leader}, epoch ${leaderEpoch}, committed ${commitIndex}, applied ${appliedIndex}\n`,
        formatColumns(['NODE', 'ROLE', 'MATCH', 'LAG', 'HEARD', 'DIRECTORY'], rows),
      ].join(''),
    };
  });

  const add = noun
    .command('add-voter')
    .description('let a node vote that runs as an observer and has caught up')
    .argument('<NODE-ID>', 'number of the node', wholeNumber(0));
  addAdminAction(add, context, async (admin, call, nodeId) => {
    await admin.addVoter(nodeId, call);
    return { json: { nodeId }, text: `node ${nodeId} is a voter\n` };
  });

  const remove = noun
    .command('remove-voter')
    .description('take a node out of the quorum')
    .argument('<NODE-ID>', 'number of the node', wholeNumber(0))
    .option('--force', 'also if those that answer are not a majority of the voters that remain');
  addAdminAction(remove, context, async (admin, { signal }, nodeId, options) => {
    const before = await orNothing(admin.describeQuorum({ ...BRIEFLY, signal }));
    // The controller may have removed it already, but so a mistyped id would pass unnoticed.
    if (before?.members.every((member) => member.nodeId !== nodeId))
      context.errors.tell(`note: node ${nodeId} was no member of the quorum\n`);
    await admin.removeVoter(nodeId, { signal, force: options.force ?? false });
    return { json: { nodeId }, text: `node ${nodeId} is out of the quorum\n` };
  });

  const transfer = noun
    .command('transfer')
    .description('make another voter the leader')
    .argument('<NODE-ID>', 'number of the node', wholeNumber(0));
  addAdminAction(transfer, context, async (admin, call, nodeId) => {
    await admin.transferLeadership(nodeId, call);
    return { json: { nodeId }, text: `node ${nodeId} leads the quorum\n` };
  });

  noun
    .command('recover')
    .description('make a node the only voter, after the majority was lost for good')
    .argument('<DIR>', 'data directory of a node that is stopped')
    .option('--successor', 'the cluster has stopped for good; its clients will follow this one')
    .addOption(
      new Option(
        '--clone',
        'DIR is a copy, and the original cluster goes on; its clients will not follow',
      ).conflicts('successor'),
    )
    .option('--yes', 'do it; otherwise only say what may be missing')
    .option('--json', 'print JSON')
    .action(async (path, options) => {
      const { SurvivingNode } = await import('../../server/storage/quorum-recovery.ts');
      await SurvivingNode.use(resolve(path), context.env, async (survivor) => {
        const { report } = survivor;
        const node = `node ${report.nodeId}`;
        // The copy of a node that runs alone is a cluster already, but has its original's id.
        if (survivor.isOnlyVoter && !(options.clone && report.otherBrokerIds.length === 0)) {
          const detail = `${node} is already the only voter of cluster ${report.clusterId}; start it`;
          throw new CommandError(ExitCode.conflict, detail);
        }
        await printResult(context, options, { json: report, text: reportText(report) });
        // Neither is a safe default: clients must find a successor, and must never write to a clone.
        if (!options.yes || !(options.clone || options.successor)) {
          const detail = options.clone
            ? `nothing was changed; add --yes to make this copy of ${node} a cluster of its own`
            : `nothing was changed; stop all other nodes, then give --successor --yes to make ${node} the only voter, which running clients will follow; if this is a copy and the cluster goes on, give --clone --yes`;
          throw new CommandError(ExitCode.refused, detail);
        }
        const newClusterId = await survivor.recover(options.clone ? 'clone' : 'successor');
        await printResult(context, options, {
          json: { newClusterId },
          text: nextSteps(report, newClusterId, options.clone === true),
        });
      });
    });

  noun
    .command('rejoin')
    .description('let another node join the recovered cluster with its records')
    .argument('<DIR>', 'data directory of a node that is stopped')
    .requiredOption('--cluster-id <ID>', 'the new id that recover has printed')
    .option('--yes', 'do it; otherwise only say what the node gives up')
    .option('--json', 'print JSON')
    .action(async (path, options) => {
      const { clusterId, yes } = options;
      const { SurvivingNode } = await import('../../server/storage/quorum-recovery.ts');
      await SurvivingNode.use(resolve(path), context.env, async (survivor) => {
        const { nodeId } = survivor.report;
        survivor.checkSuccessor(clusterId);
        if (!yes) {
          const detail = `node ${nodeId} will give up its vote and its metadata, and serve no record that the leaders in cluster ${clusterId} lack; copy the folder if you may need its metadata, then add --yes`;
          throw new CommandError(ExitCode.refused, detail);
        }
        await survivor.rejoin(clusterId);
        const text = `node ${nodeId} joins cluster ${clusterId} when you start it\n`;
        await printResult(context, options, { json: { nodeId, clusterId }, text });
      });
    });
}

/** Numbers that are not known are null. */
const memberJson = (member: QuorumDescription['members'][number]) => ({
  nodeId: member.nodeId,
  role: member.role,
  directoryId: member.directoryId,
  matchIndex: member.matchIndex < 0 ? null : member.matchIndex,
  lag: member.lag < 0 ? null : member.lag,
  heardOf: member.lag < 0 ? null : member.heardOf,
});

const reportText = ({ nodeId, clusterId, last, voterIds, partitions }: SurvivorReport): string => `\
Node ${nodeId} of cluster ${clusterId}, whose voters are ${voterIds.join(', ')}.
Its metadata end in epoch ${last.epoch}, at index ${last.index}. Recover the node with the highest epoch, then index.

What may be missing:
- Later changes of the metadata: topics, partitions, settings, moves. Deleted topics may return.
- Later changes of access: revoked rights, deleted users and old passwords may return, and so may an earlier access.mode.
- The newest records and group offsets, if the cluster worked on without this node.
  It was last known to be in sync for these partitions: ${list(partitions.inSync)}
- Records of the partitions on which it had fallen behind: ${list(partitions.behind)}
- All records of the partitions that only other nodes hold: ${list(partitions.elsewhere)}
`;

const nextSteps = (
  { nodeId, otherBrokerIds }: SurvivorReport,
  clusterId: string,
  isClone: boolean,
): string => `
Node ${nodeId} is now the only voter. The cluster has the new id ${clusterId}
Change cluster.id wherever it is set, and start this node.
Then do one of these for ${isClone ? 'the copy, never the original, of ' : ''}each other node (${otherBrokerIds.join(', ')}):
- It has its disk: run "varve quorum rejoin DIR --cluster-id=${clusterId}" there, and start it.
- Its disk is lost: run "varve broker replace ID", and start it with an empty folder.
Last, give the voters their votes again: "varve quorum add-voter ID".
From metadata version 8 on, cluster.repair is now off. When all nodes are back or replaced, set it to restore or balance.
`;

function list(names: readonly string[]): string {
  return nameList(names) || 'none';
}
