import { formatColumns } from '../columns.ts';
import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';

export interface ConfigShowOptions extends ConnectionOptions {
  readonly all?: boolean;
  readonly json?: boolean;
}

/** `varve config show`: the effective settings of a running broker. */
export async function showConfigs(
  options: ConfigShowOptions,
  context: CommandContext,
): Promise<void> {
  const { output, errors, signal } = context;
  await withClient(context, options, async (client) => {
    const { nodeId, entries } = await client.admin().describeBrokerConfigs({ signal });
    const shown = entries.filter(({ source }) => options.all || source !== 'default');
    if (options.json) {
      const settings = shown.map(({ name, value, source }) => ({ name, value, source }));
      await output.writeJson({ nodeId, settings });
      return;
    }
    const rows = shown.map(({ name, value, source }) => [name, value, source]);
    await output.write(formatColumns(['SETTING', 'VALUE', 'FROM'], rows));
    const left = entries.length - shown.length;
    if (left > 0)
      errors.tell(`node ${nodeId}; ${left} more have their defaults, --all shows them\n`);
  });
}
