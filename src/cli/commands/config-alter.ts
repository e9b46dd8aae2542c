import { brokerSettingHarms } from '../../operations/harm-survey.ts';
import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';
import type { KeyValues } from '../option-values.ts';
import { askingOf, type HarmOptions, warnOfHarm } from '../warn-of-harm.ts';

export interface ConfigAlterOptions extends ConnectionOptions, HarmOptions {
  readonly node?: number;
  readonly json?: boolean;
}

/** `varve config set` and `varve config unset`. */
export async function alterConfigs(
  changes: { readonly set?: KeyValues; readonly unset?: readonly string[] },
  { node: nodeId, json, yes, dryRun, ...connection }: ConfigAlterOptions,
  context: CommandContext,
): Promise<void> {
  const { output, signal } = context;
  await withClient(context, connection, async (client) => {
    const admin = client.admin();
    const alter = (validateOnly: boolean) =>
      admin.alterBrokerConfigs({ nodeId, ...changes }, { signal, validateOnly });
    await alter(true);
    const harms = await brokerSettingHarms(askingOf(admin, context), { nodeId, ...changes });
    const warned = await warnOfHarm(harms, { yes, dryRun }, context);
    if (!dryRun) await alter(false);
    const whose = nodeId === undefined ? 'all brokers' : `broker ${nodeId}`;
    if (json) await output.writeJson({ nodeId, ...changes, ...warned });
    else await output.write(`${dryRun ? 'can change' : 'changed'} the settings of ${whose}\n`);
  });
}
