import type { Command } from 'commander';
import { counted, utcText } from '../../../base/model/quantities.ts';
import { outcomesOf } from '../../../client/admin/failed-items.ts';
import { errorText } from '../../../client/error-text.ts';
import { VarveError } from '../../../client/errors.ts';
import { deletionImpacts } from '../../../tools/operations/assess-impact.ts';
import { hasLoss } from '../../../tools/operations/impact.ts';
import { addAdminAction, addAdminOptions } from '../../arguments/declare.ts';
import { addKeyValue, someText } from '../../arguments/option-values.ts';
import { withClient } from '../../cluster/connection.ts';
import { printResult } from '../../cluster/with-admin.ts';
import type { CommandContext } from '../../command-context.ts';
import { CommandError, ExitCode } from '../../exit-code.ts';
import { successes, throwIfAnyFailed } from '../../output/outcomes.ts';
import { confirming } from '../../warnings/confirm.ts';
import { isMeant, noteKept } from '../../warnings/kept-topics.ts';
import { askingOf, warnOfImpact } from '../../warnings/warn-of-impact.ts';

export function addDeletion(noun: Command, context: CommandContext): void {
  const remove = noun
    .command('delete')
    .description('delete topics; by default they can be undeleted for a day')
    .argument('<NAME...>')
    .option('--purge', 'remove their records at once and for good')
    .option('--yes', 'confirm a loss, and do not ask after a warning');
  addAdminOptions(remove).action(async (names, options) => {
    const { errors, signal } = context;
    await withClient(context, options, async (client) => {
      const { purge = false } = options;
      const impacts = await deletionImpacts(askingOf(client.admin(), context), names, purge);
      const force = options.yes || hasLoss(impacts);
      // A purge is what was asked for.
      const yes = options.yes || (purge && !force);
      const warned = await warnOfImpact(impacts, { yes }, context);
      const topics = await outcomesOf(client.admin().deleteTopics(names, { signal, purge, force }));
      const deleted = successes(topics);
      const shown = [
        ...new Set(deleted.flatMap(({ name, snapshots }) => [name, snapshots ?? name])),
      ].join(', ');
      const text = deleted.length > 0 ? `deleted ${shown}\n` : '';
      const json = deleted.map((topic) => ({ ...topic, ...warned }));
      await printResult(context, options, { json, text });
      const kept = deleted.filter(({ purgeAtMs }) => purgeAtMs !== undefined);
      if (kept.length > 0 && errors.isTerminal) {
        const name = deleted.length === 1 ? deleted[0]!.name : 'NAME';
        errors.tell(
          `the records stay on disk until ${utcText(kept[0]!.purgeAtMs!)}: "varve topic undelete ${name}" brings them back, and "varve topic purge ${name}" removes them now\n`,
        );
      }
      const gone = deleted
        .filter(({ purgeAtMs }) => purgeAtMs === undefined)
        .map(({ name }) => name);
      if (!purge && gone.length > 0)
        errors.tell(`the cluster has kept nothing of ${gone.join(', ')}\n`);
      if (purge) await noteKept(client.admin(), names, context);
      throwIfAnyFailed(topics, errors);
    });
  });

  const undelete = noun
    .command('undelete')
    .description('bring a deleted topic back, with the offsets of its groups')
    .argument('<NAME>')
    .option('--as <NAME>', 'give it another name', someText)
    .option('--id <ID>', 'which topic of that name (default: the one deleted last)', someText)
    .option(
      '--config <KEY=VALUE>',
      'change a setting before retention goes on; repeatable',
      addKeyValue,
    )
    .option('--yes', 'confirm a --config that keeps fewer records, or a name with more readers');
  addAdminAction(undelete, context, async (admin, { signal }, name, options) => {
    const { as: newName, id: topicId, config: configs = {} } = options;
    const topic = await confirming(options, context, (force) =>
      admin.undeleteTopic(name, {
        signal,
        force,
        configs,
        ...(newName && { newName }),
        ...(topicId && { topicId }),
      }),
    ).catch((error: unknown) => {
      if (!VarveError.is(error) || error.code !== 'TOPIC_ALREADY_EXISTS') throw error;
      throw new CommandError(ExitCode.refused, `${errorText(error)}, with --as NAME`);
    });
    const along = topic.snapshots === undefined ? '' : `, with ${topic.snapshots}`;
    return {
      json: { ...topic, warnings: topic.warning === undefined ? [] : [topic.warning] },
      text: `undeleted ${name}${topic.name === name ? '' : ` as ${topic.name}`}${along}\n`,
    };
  });

  const purge = noun
    .command('purge')
    .description('remove a deleted topic for good')
    .argument('<NAME>')
    .option('--id <ID>', 'which topic of that name (default: all deleted ones)', someText)
    .option('--yes', 'has no effect, as a purge asks nothing');
  addAdminAction(purge, context, async (admin, call, name, options) => {
    const { id } = options;
    const impacts = (await admin.listDeletedTopics(call))
      .filter(isMeant(name, id))
      .map(({ partitionCount, deletedAtMs, snapshots }) => ({
        text: `the ${name} that was deleted at ${utcText(deletedAtMs)} loses all records of its ${counted(partitionCount, 'partition')} for good${snapshots ? `, and ${snapshots} goes with it` : ''}`,
        deletes: true,
      }));
    const warned = await warnOfImpact(impacts, { yes: true }, context);
    const ids = await admin.purgeTopic(name, { ...call, ...(id && { topicId: id }) });
    return {
      json: ids.map((topicId) => ({ name, topicId, ...warned })),
      text: ids.map((topicId) => `purged ${name} (${topicId})\n`).join(''),
    };
  });
}
