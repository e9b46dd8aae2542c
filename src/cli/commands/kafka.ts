import { type Command, Option } from 'commander';
import { addAdminOptions, addNoun } from '../arguments/declare.ts';
import { addKeyValue, someText, wholeNumber } from '../arguments/option-values.ts';
import type { CommandContext } from '../command-context.ts';
import { rateOption } from './backup.ts';

const IMPORT_HELP = `
It only reads from Kafka. The topics refuse all clients in Varve until --finish has verified them.
After an interruption, run the same command again. After the cut-over, it names what Kafka has got since.

Examples:
  varve kafka import orders payments --from client.properties --dry-run
  varve kafka import orders payments --from client.properties
  varve kafka import orders payments --from client.properties --finish`;

const fromOption = () =>
  new Option('--from <FILE>', 'the client.properties with which Kafka is read').argParser(someText);

const serverOption = () =>
  new Option(
    '--bootstrap-server <HOST:PORT,…>',
    "Kafka's brokers (default: bootstrap.servers of the file)",
  ).argParser(someText);

const addText = (text: string, before: readonly string[] = []): string[] => [
  ...before,
  someText(text),
];

const load = () => import('./lazy/kafka-import.ts');

export function addKafka(program: Command, context: CommandContext): void {
  const noun = addNoun(program, 'kafka', 'move from a running Apache Kafka');
  const copy = noun
    .command('import')
    .description("copy topics and their groups' offsets from Kafka, and follow it until stopped")
    .argument('[TOPIC...]', 'the topics that move together')
    .option('--all', "all topics but Kafka's own")
    .addOption(fromOption())
    .addOption(serverOption())
    .option('--dry-run', 'only print the plan')
    .option('--finish', 'verify the copy, wait until the clients have stopped, and open the topics')
    .option('--yes', 'with --finish: do not ask; the clients are stopped already')
    .addOption(
      new Option('--abandon', 'delete the unfinished copies').conflicts(['finish', 'dryRun']),
    )
    .option(
      '--config <KEY=VALUE>',
      "a setting for the topics in place of Kafka's; repeatable",
      addKeyValue,
    )
    .option(
      '--replication-factor <N>',
      "copies of each partition (default: Varve's)",
      wholeNumber(1),
    )
    .option(
      '--skip-group <GROUP>',
      'neither wait for this group nor copy its offsets; repeatable',
      addText,
    )
    .addOption(rateOption())
    .option('--force', 'go on although the disks seem too small, or Kafka may hide groups')
    .option('--keep-access-mode', 'copy from a Kafka with ACLs although Varve enforces none')
    .addHelpText('after', IMPORT_HELP);
  addAdminOptions(copy).action(async (topics, options) =>
    (await load()).importTopics(topics, options, context),
  );

  noun
    .command('acls')
    .description('print the ACLs of Kafka as a file for "varve apply"')
    .addOption(fromOption())
    .addOption(serverOption())
    .action(async (options) => (await load()).printAcls(options, context));
}
