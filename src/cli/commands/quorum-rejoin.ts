import { resolve } from 'node:path';
import { Survivor } from '../../server/storage/quorum-recovery.ts';
import type { CommandContext } from '../command-context.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import type { QuorumRecoverOptions } from './quorum-recover.ts';

export interface QuorumRejoinOptions extends QuorumRecoverOptions {
  readonly clusterId: string;
}

/** `varve quorum rejoin`: without `--yes` it only says what the node would lose, and fails. */
export async function rejoinQuorum(
  path: string,
  { clusterId, yes, json }: QuorumRejoinOptions,
  { env, output }: CommandContext,
): Promise<void> {
  await Survivor.use(resolve(path), env, async (survivor) => {
    const { nodeId } = survivor.report;
    survivor.checkSuccessor(clusterId);
    if (!yes) {
      const detail = `node ${nodeId} will give up its vote, its metadata, and all records that the leaders in cluster ${clusterId} lack; copy the folder if you may need them, then add --yes`;
      throw new CommandError(ExitCode.refused, detail);
    }
    await survivor.rejoin(clusterId);
    if (json) await output.writeJson({ nodeId, clusterId });
    else await output.write(`node ${nodeId} joins cluster ${clusterId} when you start it\n`);
  });
}
