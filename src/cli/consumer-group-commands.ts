import { type Command, Option } from 'commander';
import type { CommandContext } from './command-context.ts';
import { addConnection, addGroup } from './command-groups.ts';
import type { GroupDeleteOptions } from './commands/group-delete.ts';
import type { GroupDeleteOffsetsOptions } from './commands/group-delete-offsets.ts';
import type { GroupDescribeOptions } from './commands/group-describe.ts';
import type { GroupListOptions } from './commands/group-list.ts';
import type { GroupResetOptions } from './commands/group-reset.ts';
import { addPartitions, someText, startPosition } from './option-values.ts';
import { START_POSITION_FORMS } from './start-position.ts';

const RESET_HELP = `
Stop the members of the group first. Without --topic it is all topics that the group has read.

Examples:
  varve group reset billing --to earliest --dry-run
  varve group reset billing --topic orders:0,2 --to -1h
  varve group describe billing --json > before.json
  varve group reset billing --from-file before.json`;

export function addConsumerGroup(program: Command, context: CommandContext): void {
  const group = addGroup(program, 'group', 'show consumer groups, and say where they go on');
  const list = group
    .command('list')
    .description('list all consumer groups')
    .option('--json', 'print JSON');
  addConnection(list).action(async (options: GroupListOptions) => {
    const { listGroups } = await import('./commands/group-list.ts');
    await listGroups(options, context);
  });
  const describe = group
    .command('describe')
    .description('show who reads which partition, and how many records it is behind')
    .argument('<GROUP>')
    .option('--watch', 'show it again every two seconds')
    .option('--json', 'print JSON');
  addConnection(describe).action(async (groupId: string, options: GroupDescribeOptions) => {
    const { describeGroup } = await import('./commands/group-describe.ts');
    await describeGroup(groupId, options, context);
  });
  const reset = group
    .command('reset')
    .description('say where a group without members goes on')
    .argument('<GROUP>')
    .option(
      '--topic <T[:PARTITIONS]>',
      'only this, as orders or orders:0,2; may be repeated',
      addPartitions,
    )
    .option('--to <WHERE>', START_POSITION_FORMS, startPosition)
    .addOption(
      new Option('--from-file <FILE>', 'as the group was when describe --json printed this')
        .argParser(someText)
        .conflicts(['to', 'topic']),
    )
    .option('--dry-run', 'only show what would change')
    .option('--json', 'print JSON')
    .addHelpText('after', RESET_HELP);
  addConnection(reset).action(async (groupId: string, options: GroupResetOptions) => {
    const { resetGroup } = await import('./commands/group-reset.ts');
    await resetGroup(groupId, options, context);
  });
  const remove = group
    .command('delete')
    .description('delete a group without members, with its offsets')
    .argument('<GROUP>')
    .option('--json', 'print JSON');
  addConnection(remove).action(async (groupId: string, options: GroupDeleteOptions) => {
    const { deleteGroup } = await import('./commands/group-delete.ts');
    await deleteGroup(groupId, options, context);
  });
  const forget = group
    .command('delete-offsets')
    .description('forget how far a group was in topics that no member reads')
    .argument('<GROUP>')
    .requiredOption(
      '--topic <T[:PARTITIONS]>',
      'a topic, as orders or orders:0,2; may be repeated',
      addPartitions,
    )
    .option('--json', 'print JSON');
  addConnection(forget).action(async (groupId: string, options: GroupDeleteOffsetsOptions) => {
    const { deleteOffsets } = await import('./commands/group-delete-offsets.ts');
    await deleteOffsets(groupId, options, context);
  });
}
