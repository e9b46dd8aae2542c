import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';

export interface ClusterUpgradeOptions extends ConnectionOptions {
  readonly dryRun?: boolean;
  readonly json?: boolean;
}

/** `varve cluster upgrade`: raises the metadata version once all nodes support it. */
export async function upgradeCluster(
  options: ClusterUpgradeOptions,
  context: CommandContext,
): Promise<void> {
  const { output, signal } = context;
  const validateOnly = options.dryRun ?? false;
  await withClient(context, options, async (client) => {
    const upgraded = await client.admin().upgradeCluster({ signal, validateOnly });
    if (options.json) {
      await output.writeJson(upgraded);
      return;
    }
    const { previousVersion: from, metadataVersion: to } = upgraded;
    const done = validateOnly ? 'could be upgraded' : 'is upgraded';
    await output.write(
      from === to
        ? `the cluster is up to date: metadata version ${to}\n`
        : `the cluster ${done} from metadata version ${from} to ${to}\n`,
    );
  });
}
