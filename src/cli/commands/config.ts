import type { Command } from 'commander';
import { documentSettings } from '../../base/config/document-settings.ts';
import { planBrokerSettings } from '../../tools/operations/broker-plan.ts';
import { addAdminAction, addAdminOptions, addNoun } from '../arguments/declare.ts';
import { addKeyValue, type KeyValues, wholeNumber } from '../arguments/option-values.ts';
import { withClient } from '../cluster/connection.ts';
import { printResult } from '../cluster/with-admin.ts';
import type { CommandContext } from '../command-context.ts';
import { formatColumns } from '../output/columns.ts';
import { askingOf, warnOfImpact } from '../warnings/warn-of-impact.ts';

export function addConfig(program: Command, context: CommandContext): void {
  const noun = addNoun(program, 'config', 'about the settings of a broker');
  const show = noun
    .command('show')
    .description('show the settings in effect of the first broker that --brokers names')
    .option('--all', 'also those that nobody has changed');
  addAdminOptions(show).action((options) =>
    withClient(context, options, async (client) => {
      const { errors, signal } = context;
      const { nodeId, entries } = await client.admin().describeBrokerConfigs({ signal });
      const shown = entries.filter(({ source }) => options.all || source !== 'default');
      const settings = shown.map(({ name, value, source }) => ({ name, value, source }));
      const rows = shown.map(({ name, value, source }) => [name, value, source]);
      const text = formatColumns(['SETTING', 'VALUE', 'FROM'], rows);
      await printResult(context, options, { json: { nodeId, settings }, text });
      const left = entries.length - shown.length;
      if (left > 0 && !options.json)
        errors.tell(`node ${nodeId}; ${left} more have their defaults, --all shows them\n`);
    }),
  );

  const set = noun
    .command('set')
    .description('change settings of running brokers: defaults for topics, or the rate of copies')
    .argument('<KEY=VALUE...>', 'such as log.retention.ms=3d', addKeyValue);
  addChange(set, context, (values) => ({ set: values }));

  const unset = noun
    .command('unset')
    .description('put settings back to what the brokers were started with')
    .argument('<KEY...>');
  addChange(unset, context, (keys) => ({ unset: keys }));

  noun
    .command('docs')
    .description('print all settings as a table in Markdown')
    .action(async () => {
      const { allSettings } = await import('../../server/all-settings.ts');
      await context.output.write(`${documentSettings(Object.values(allSettings))}\n`);
    });
}

function addChange<Given>(
  command: Command<[Given]>,
  context: CommandContext,
  changesOf: (given: Given) => { set: KeyValues } | { unset: readonly string[] },
): void {
  const change = command
    .option('--node <N>', 'only for this broker', wholeNumber(0, 2 ** 31 - 1))
    .option('--dry-run', 'only check it, and say what it would delete or weaken')
    .option('--yes', 'confirm a loss, and do not ask after a warning');
  addAdminAction(change, context, async (admin, _, given, options) => {
    const { node: nodeId, dryRun } = options;
    const changes = changesOf(given);
    const { impacts, run } = await planBrokerSettings(askingOf(admin, context), {
      nodeId,
      ...changes,
    });
    const warned = await warnOfImpact(impacts, options, context);
    if (!dryRun) await run();
    const whose = nodeId === undefined ? 'all brokers' : `broker ${nodeId}`;
    return {
      json: { nodeId, ...changes, ...warned },
      text: `${dryRun ? 'can change' : 'changed'} the settings of ${whose}\n`,
    };
  });
}
