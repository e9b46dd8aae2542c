import { type Command, Option } from 'commander';
import { printable } from '../../base/model/printable.ts';
import { counted } from '../../base/model/quantities.ts';
import type { DeadLetter } from '../../client/main.ts';
import { impactsOfDiscard } from '../../tools/operations/queue-impact.ts';
import { addAdminOptions } from '../arguments/declare.ts';
import { addItem, someText, wholeNumber } from '../arguments/option-values.ts';
import { withAdmin } from '../cluster/with-admin.ts';
import type { CommandContext } from '../command-context.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { formatColumns } from '../output/columns.ts';
import { warnOfImpact } from '../warnings/warn-of-impact.ts';
import {
  excerptOf,
  explainUnknown,
  jsonOfJob,
  STACKS_HELP,
  stacksText,
  timeText,
} from './queue-text.ts';

const HEAD = ['ID', 'DIED', 'TOPIC', 'PARTITION', 'OFFSET', 'ATTEMPTS', 'KEY', 'VALUE', 'ERROR'];

/** The commands that list, redrive and discard dead letters. */
export function addDeadLetters(noun: Command, context: CommandContext): void {
  const idOption = () =>
    new Option(
      '--id <ID>',
      'only this one of "varve queue dead-letters"; may be repeated',
    ).argParser(addItem);
  const warnOfMissing = (ids: readonly string[] = [], count: number): void => {
    const missing = new Set(ids).size - count;
    if (missing > 0)
      context.errors.tell(
        `warning: no dead letter waits under ${counted(missing, 'id')}; it may have been redriven or discarded already\n`,
      );
  };

  const list = noun
    .command('dead-letters')
    .description('list the dead letters of a queue with their ids and errors, the oldest first')
    .argument('<NAME>')
    .option('--stacks', STACKS_HELP)
    .option('--limit <N>', 'most letters of the page (default: 100)', wholeNumber(1, 1_000))
    .option('--cursor <CURSOR>', 'go on behind the page that has named it', someText);
  addAdminOptions(list).action((name, options) =>
    withAdmin(context, options, async (admin, call) => {
      const page = await admin.listDeadLetters(name, {
        ...call,
        limit: options.limit,
        cursor: options.cursor,
      });
      const { letters, cursor = null } = page;
      if (cursor !== null && !options.json)
        context.errors.tell(`there are more; add --cursor ${cursor}\n`);
      return {
        json: { letters: letters.map(jsonOfJob), cursor },
        text: formatColumns(HEAD, letters.map(rowOf)) + (options.stacks ? stacksText(letters) : ''),
      };
    }).catch(explainUnknown(name)),
  );

  const redrive = noun
    .command('redrive')
    .description('move dead letters back to the queue, where they get all attempts again')
    .argument('<NAME>')
    .option('--limit <N>', 'only the oldest so many', wholeNumber(1, Number.MAX_SAFE_INTEGER))
    .addOption(idOption().conflicts('limit'));
  addAdminOptions(redrive).action((name, options) =>
    withAdmin(context, options, async (admin, call) => {
      const { limit = Number.MAX_SAFE_INTEGER, id: ids } = options;
      const count = await admin.redrive(name, { ...call, ...(ids ? { ids } : { limit }) });
      warnOfMissing(ids, count);
      return {
        json: { name, count },
        text: `moved ${counted(count, 'dead letter')} back to ${name}\n`,
      };
    }).catch(explainUnknown(name)),
  );

  const discard = noun
    .command('discard')
    .description('give dead letters up for good')
    .argument('<NAME>')
    .option('--all', 'all that the queue has now')
    .addOption(idOption().conflicts('all'))
    .option('--yes', 'do not ask after a warning');
  addAdminOptions(discard).action(async (name, options) => {
    const { all, id: ids } = options;
    if (!all && !ids) throw new CommandError(ExitCode.usage, 'give --id or --all');
    await withAdmin(context, options, async (admin, call) => {
      const most = ids ? new Set(ids).size : (await admin.describeQueue(name, call)).dead;
      const warned = await warnOfImpact(impactsOfDiscard(name, most), options, context);
      const count = await admin.discardDeadLetters(name, ids ? { ids } : { all: true }, call);
      warnOfMissing(ids, count);
      return {
        json: { name, count, ...warned },
        text: `discarded ${counted(count, 'dead letter')} of ${name}\n`,
      };
    }).catch(explainUnknown(name));
  });
}

const rowOf = (deadLetter: DeadLetter) => [
  deadLetter.id,
  timeText(deadLetter.diedAtMs),
  printable(deadLetter.topic),
  deadLetter.partition,
  deadLetter.offset,
  deadLetter.attempts,
  excerptOf(deadLetter.key),
  excerptOf(deadLetter.value),
  printable(deadLetter.error),
];
