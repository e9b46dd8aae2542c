import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';
import type { KeyValues } from '../option-values.ts';

export interface ConfigAlterOptions extends ConnectionOptions {
  readonly node?: number;
  readonly json?: boolean;
}

/** `varve config set` and `varve config unset`. */
export async function alterConfigs(
  changes: { readonly set?: KeyValues; readonly unset?: readonly string[] },
  { node: nodeId, json, ...connection }: ConfigAlterOptions,
  context: CommandContext,
): Promise<void> {
  const { output, signal } = context;
  await withClient(context, connection, async (client) => {
    await client.admin().alterBrokerConfigs({ nodeId, ...changes }, { signal });
    const whose = nodeId === undefined ? 'all brokers' : `broker ${nodeId}`;
    if (json) await output.writeJson({ nodeId, ...changes });
    else await output.write(`changed the settings of ${whose}\n`);
  });
}
