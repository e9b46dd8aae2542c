import { resolve } from 'node:path';
import { nameList } from '../../model/name-list.ts';
import { Survivor, type SurvivorReport } from '../../server/storage/quorum-recovery.ts';
import type { CommandContext } from '../command-context.ts';
import { CommandError, ExitCode } from '../exit-code.ts';

export interface QuorumRecoverOptions {
  readonly yes?: boolean;
  readonly json?: boolean;
}

/** `varve quorum recover`: without `--yes` it only says what may be missing, and fails. */
export async function recoverQuorum(
  path: string,
  { yes, json }: QuorumRecoverOptions,
  { env, output }: CommandContext,
): Promise<void> {
  await Survivor.use(resolve(path), env, async (survivor) => {
    const { report } = survivor;
    const node = `node ${report.nodeId}`;
    if (survivor.isOnlyVoter) {
      const detail = `${node} is already the only voter of cluster ${report.clusterId}; start it`;
      throw new CommandError(ExitCode.conflict, detail);
    }
    await (json ? output.writeJson(report) : output.write(describe(report)));
    if (!yes) {
      const detail = `nothing was changed; stop all other nodes, then add --yes to make ${node} the only voter`;
      throw new CommandError(ExitCode.refused, detail);
    }
    const newClusterId = await survivor.recover();
    await (json
      ? output.writeJson({ newClusterId })
      : output.write(nextSteps(report, newClusterId)));
  });
}

const describe = ({ nodeId, clusterId, last, voterIds, partitions }: SurvivorReport): string => `\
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

const nextSteps = ({ nodeId, otherBrokerIds }: SurvivorReport, clusterId: string): string => `
Node ${nodeId} is now the only voter. The cluster has the new id ${clusterId}
Change cluster.id wherever it is set, and start this node.
Then do one of these for each other node (${otherBrokerIds.join(', ')}):
- It has its disk: run "varve quorum rejoin DIR --cluster-id=${clusterId}" there, and start it.
- Its disk is lost: run "varve broker replace ID", and start it with an empty folder.
Last, give the voters their votes again: "varve quorum add-voter ID".
`;

function list(names: readonly string[]): string {
  return nameList(names) || 'none';
}
