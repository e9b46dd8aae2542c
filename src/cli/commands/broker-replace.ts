import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';

export interface BrokerReplaceOptions extends ConnectionOptions {
  readonly json?: boolean;
}

/** `varve broker replace`: lets a node whose data directory is lost start with an empty one. */
export async function replaceBroker(
  nodeId: number,
  options: BrokerReplaceOptions,
  context: CommandContext,
): Promise<void> {
  const { output, signal } = context;
  await withClient(context, options, async (client) => {
    await client.admin().replaceBroker(nodeId, { signal });
    if (options.json) await output.writeJson({ nodeId });
    else await output.write(`node ${nodeId} can be started with an empty data directory now\n`);
  });
}
