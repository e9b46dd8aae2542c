import type { Command } from 'commander';
import { partitionName } from '../../base/model/ids.ts';
import { printable } from '../../base/model/printable.ts';
import { outcomesOf } from '../../client/admin/failed-items.ts';
import { addAdminAction, addNoun } from '../arguments/declare.ts';
import { addPartitions } from '../arguments/option-values.ts';
import type { CommandContext } from '../command-context.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { formatColumns } from '../output/columns.ts';
import { successes } from '../output/outcomes.ts';
import { addDescribe } from './group/describe.ts';
import { addReset } from './group/reset.ts';

export function addGroup(program: Command, context: CommandContext): void {
  const noun = addNoun(program, 'group', 'show consumer groups, and say where they go on');
  const list = noun.command('list').description('list all consumer groups');
  addAdminAction(list, context, async (admin, call) => {
    const { groups, errors } = await admin.listGroups(call);
    const rows = groups.map(({ groupId, state, type, coordinatorId }) => ({
      groupId,
      state,
      type,
      coordinatorId,
    }));
    const cells = rows.map((each) => [each.groupId, each.state, each.type, each.coordinatorId]);
    return {
      json: rows,
      text: formatColumns(['GROUP', 'STATE', 'TYPE', 'COORDINATOR'], cells),
      outcomes: errors.map((error) => ({ error })),
    };
  });

  addDescribe(noun, context);
  addReset(noun, context);

  const remove = noun
    .command('delete')
    .description('delete a group without members, with its offsets')
    .argument('<GROUP>');
  addAdminAction(remove, context, async (admin, call, groupId) => {
    await admin.deleteGroup(groupId, call);
    return { json: { groupId }, text: `deleted ${printable(groupId)}\n` };
  });

  const forget = noun
    .command('delete-offsets')
    .description('forget how far a group was in topics that no member reads')
    .argument('<GROUP>')
    .requiredOption(
      '--topic <T[:PARTITIONS]>',
      'a topic, as orders or orders:0,2; may be repeated',
      addPartitions,
    );
  addAdminAction(forget, context, async (admin, call, groupId, options) => {
    const outcomes = await outcomesOf(admin.deleteGroupOffsets(groupId, options.topic, call));
    if (outcomes.length === 0) {
      const topics = options.topic.map(({ topic }) => topic).join(', ');
      const message = `group ${JSON.stringify(groupId)} has no offsets of ${topics}`;
      throw new CommandError(ExitCode.notFound, message);
    }
    const deleted = successes(outcomes);
    const text = `deleted the offsets of ${deleted.map(partitionName).join(', ')}\n`;
    return {
      json: deleted.map(({ topic, partition }) => ({ topic, partition })),
      text: deleted.length > 0 ? text : '',
      outcomes,
    };
  });
}
