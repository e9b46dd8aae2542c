import type { Command } from 'commander';
import { addAdminOptions, addConnection } from '../../arguments/declare.ts';
import { addKeyValue, anyNumber, wholeNumber } from '../../arguments/option-values.ts';
import type { CommandContext } from '../../command-context.ts';

const COPY_HELP = `
It copies while programs write to OLD. Then it closes OLD, copies the rest, and opens NEW.
Each key keeps its order, timestamps, headers, ids and erasures, and gets higher versions.
After an interruption, run the same command again.

Example:
  varve events copy accounts accounts-2 --partitions 12`;

const EXPORT_HELP = `
Each line has version, partition, timestamp, key, value and headers. What is not UTF-8 stands as
base64 under "keyBase64" or "valueBase64". The lines of one append have the same "append".
The lines with "first" and "last" tell an import that the file is whole.

Example:
  varve events export accounts > accounts.jsonl`;

const IMPORT_HELP = `
A line is like {"key":"ann","value":{"amount":5},"timestamp":"2026-01-31T12:00:00Z","id":"7f3"}.
Only key and value must be there. Lines in a row with the same "append" are stored together.
The store must be new or empty, and refuses programs until the input has ended.
After an interruption or a bad line, run the command again with the whole input.

Example:
  varve events import accounts < accounts.jsonl`;

const copyCommand = (noun: Command) =>
  addAdminOptions(
    noun
      .command('copy')
      .description('copy a store into one with other partitions, which takes its place')
      .argument('<OLD>')
      .argument('<NEW>')
      .option('--partitions <N>', 'number of partitions (default: as OLD)', wholeNumber(1))
      .option('--replication-factor <N>', 'copies (default: as OLD)', wholeNumber(1, 32_767))
      .option('--config <KEY=VALUE>', 'a setting other than in OLD; may be repeated', addKeyValue)
      .option('--keep-open', 'only catch up; a later run closes OLD and opens NEW')
      .option('--dry-run', 'only print the plan and its warnings')
      .option('--yes', 'do not ask after a warning'),
  );

const exportCommand = (noun: Command) =>
  addConnection(
    noun
      .command('export')
      .description('print all events of a store as JSON lines')
      .argument('<TOPIC>')
      .option('--close', 'first close the store to writers, so that no event follows'),
  );

const importCommand = (noun: Command) =>
  addAdminOptions(
    noun
      .command('import')
      .description('make a store from JSON lines')
      .argument('<TOPIC>')
      .option('--file <F>', 'read this file instead of standard input')
      .option('--partitions <N>', 'number of partitions (default: 1)', wholeNumber(1))
      .option('--replication-factor <N>', "copies (default: the broker's)", wholeNumber(1, 32_767))
      .option('--config <KEY=VALUE>', 'a setting of the topic; may be repeated', addKeyValue)
      .option('--snapshots', 'also make the table in which entities keep their snapshots')
      .option('--count <N>', 'open the store only if the input has so many events', anyNumber)
      .option(
        '--above <VERSION>',
        'the highest version of the input, if it is far above the first',
        wholeNumber(0, 2 ** 45),
      ),
  );

export function addMoves(noun: Command, context: CommandContext): void {
  const load = () => import('../lazy/move-events.ts');
  copyCommand(noun)
    .addHelpText('after', COPY_HELP)
    .action(async (from, to, options) => (await load()).copyEvents(from, to, options, context));
  exportCommand(noun)
    .addHelpText('after', EXPORT_HELP)
    .action(async (topic, options) => (await load()).exportEvents(topic, options, context));
  importCommand(noun)
    .addHelpText('after', IMPORT_HELP)
    .action(async (topic, options) => (await load()).importEvents(topic, options, context));
}
