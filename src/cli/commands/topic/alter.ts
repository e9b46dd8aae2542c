import type { Command } from 'commander';
import { planTopicSteps, type TopicStep } from '../../../tools/operations/topic-plan.ts';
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
    .option('--yes', 'confirm a loss, and do not ask after a warning');
  addAdminOptions(alter).action(async (name, options) => {
    const { partitions, replicationFactor, config = {}, unset = [], dryRun } = options;
    const hasConfigs = Object.keys(config).length + unset.length > 0;
    if (partitions === undefined && replicationFactor === undefined && !hasConfigs) {
      throw new CommandError(
        ExitCode.usage,
        'there is nothing to change: give --partitions, --replication-factor, --config or --unset',
      );
    }
    const steps: TopicStep[] = [];
    if (hasConfigs) steps.push({ action: 'configure-topic', name, set: config, unset });
    if (partitions !== undefined) steps.push({ action: 'add-partitions', name, to: partitions });
    if (replicationFactor !== undefined)
      steps.push({ action: 'change-replicas', name, to: replicationFactor });
    await withAdmin(context, options, async (admin) => {
      const plan = await planTopicSteps(askingOf(admin, context), steps, {
        checkMoves: (moves) => throwIfAnyFailed(moves, context.errors),
      });
      const warned = await warnOfImpact(plan.impacts, options, context);
      if (!dryRun) await plan.run();
      return {
        json: { name, ...warned },
        text: `${dryRun ? 'can alter' : 'altered'} topic ${name}\n`,
      };
    });
  });
}
