import type { Command } from 'commander';
import { BRIEFLY, orNothing } from '../../../client/admin/briefly.ts';
import { moveImpacts, topicSettingImpacts } from '../../../operations/assess-impact.ts';
import { impactsOfAddingPartitions } from '../../../operations/queue-impact.ts';
import { addAdminOptions } from '../../arguments/declare.ts';
import { addItem, addKeyValue, wholeNumber } from '../../arguments/option-values.ts';
import { withAdmin } from '../../cluster/with-admin.ts';
import type { CommandContext } from '../../command-context.ts';
import { CommandError, ExitCode } from '../../exit-code.ts';
import { throwIfAnyFailed } from '../../output/outcomes.ts';
import { askingOf, warnOfImpact } from '../../warnings/warn-of-impact.ts';

export function addAlter(noun: Command, context: CommandContext): void {
  const alter = noun
    .command('alter')
    .description('change a topic')
    .argument('<NAME>')
    .option('--partitions <N>', 'number of partitions, more than now', wholeNumber(1))
    .option('--replication-factor <N>', 'copies of each partition', wholeNumber(1, 32_767))
    .option('--config <KEY=VALUE>', 'a setting to set; may be repeated', addKeyValue)
    .option('--unset <KEY>', 'a setting to put back to its default; may be repeated', addItem)
    .option('--dry-run', 'only check it, and say what it would delete or weaken')
    .option('--yes', 'do not wait after a warning');
  addAdminOptions(alter).action(async (name, options) => {
    const { partitions, replicationFactor, config = {}, unset = [], dryRun } = options;
    const hasConfigs = Object.keys(config).length + unset.length > 0;
    if (partitions === undefined && replicationFactor === undefined && !hasConfigs) {
      throw new CommandError(
        ExitCode.usage,
        'there is nothing to change: give --partitions, --replication-factor, --config or --unset',
      );
    }
    const { errors } = context;
    await withAdmin(context, options, async (admin, { signal }) => {
      const more = partitions === undefined ? [] : [{ name, totalCount: partitions }];
      // Checked first, so that what is refused changes nothing at all.
      await addPartitions(true);
      const planned = await changeReplicas(true);
      await changeSettings(true);
      const asking = askingOf(admin, context);
      const queues = partitions && (await orNothing(admin.listQueues({ ...BRIEFLY, signal })));
      const impacts = [
        ...impactsOfAddingPartitions(name, queues || []),
        ...(await topicSettingImpacts(asking, name, { set: config, unset })),
        ...(await moveImpacts(asking, planned)),
      ];
      const warned = await warnOfImpact(impacts, options, context);
      if (!dryRun) {
        await changeSettings(false);
        await addPartitions(false);
        await changeReplicas(false);
      }
      return {
        json: { name, ...warned },
        text: `${dryRun ? 'can alter' : 'altered'} topic ${name}\n`,
      };

      async function changeSettings(validateOnly: boolean): Promise<void> {
        if (!hasConfigs) return;
        const changes = [{ name, set: config, unset }];
        throwIfAnyFailed(await admin.alterConfigs(changes, { signal, validateOnly }), errors);
      }

      async function addPartitions(validateOnly: boolean): Promise<void> {
        if (more.length === 0) return;
        throwIfAnyFailed(await admin.createPartitions(more, { signal, validateOnly }), errors);
      }

      async function changeReplicas(validateOnly: boolean) {
        if (replicationFactor === undefined) return [];
        const topics = [{ topic: name, replicationFactor }];
        const moves = await admin.reassignPartitions({ topics }, { signal, validateOnly });
        throwIfAnyFailed(moves, errors);
        return moves;
      }
    });
  });
}
