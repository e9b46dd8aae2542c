import { type Command, InvalidArgumentError, Option } from 'commander';
import type { CommandContext } from './command-context.ts';
import { addConnection, addGroup } from './command-groups.ts';
import type { EventsEraseOptions, EventsReadOptions } from './commands/events.ts';
import type { TableReadOptions } from './commands/table.ts';
import type { KeyedCreateOptions } from './commands/topic-create.ts';
import type { KeyIndex, KeyWriteOptions } from './keyed-topics.ts';
import { addKeyValue, duration, someText, wholeNumber } from './option-values.ts';

const anyNumber = wholeNumber(0, Number.MAX_SAFE_INTEGER);

const APPEND_HELP = `
The version of a key is the offset of its newest event. The command prints the new one. If the key has
another version than the expected one, it stores nothing, names the actual version and exits with 4.

Examples:
  varve events append accounts ann 'deposited 100' --expected none
  varve events append accounts ann --expected 0 < events.txt`;

export function addEvents(program: Command, context: CommandContext): void {
  const events = addGroup(program, 'events', 'append events to a key, and read its history');
  addCreate(events, 'events', 'keeps the whole history of each key', context);
  const append = addKeyed(events, 'append', 'store events, all or none')
    .argument('[EVENT...]', 'the events (default: the lines of standard input)')
    .addHelpText('after', APPEND_HELP);
  addWriting(append, expectedOption().makeOptionMandatory()).action(
    async (topic: string, key: string, given: string[], options: KeyWriteOptions) => {
      const { appendEvents } = await import('./commands/events.ts');
      await appendEvents(topic, key, given, options, context);
    },
  );
  const read = addKeyed(events, 'read', 'print the events of a key, each after its version')
    .option('--after <VERSION>', 'only later events', anyNumber)
    .option('--before <VERSION>', 'only earlier events', anyNumber)
    .option('--backwards', 'the newest event first')
    .option('--limit <N>', 'stop after so many', anyNumber)
    .addOption(
      new Option('--follow', 'go on with new events').conflicts(['before', 'backwards', 'limit']),
    )
    .option('--json', 'print JSON');
  addConnection(read).action(async (topic: string, key: string, options: EventsReadOptions) => {
    const { readEvents } = await import('./commands/events.ts');
    await readEvents(topic, key, options, context);
  });
  const erase = addKeyed(events, 'erase', 'erase all events of a key, for good')
    .addOption(expectedOption().default('any'))
    .option('--yes', 'do it; otherwise it only says what is lost')
    .option('--json', 'print JSON');
  addConnection(erase).action(async (topic: string, key: string, options: EventsEraseOptions) => {
    const { eraseEvents } = await import('./commands/events.ts');
    await eraseEvents(topic, key, options, context);
  });
}

export function addTable(program: Command, context: CommandContext): void {
  const table = addGroup(program, 'table', 'get, set and watch the value of a key');
  addCreate(table, 'table', 'keeps the newest value of each key', context);
  const get = addKeyed(table, 'get', 'print the value of a key; exits with 3 if it has none');
  addConnection(get.option('--json', 'print JSON, with the version')).action(
    async (topic: string, key: string, options: TableReadOptions) => {
      const { getValue } = await import('./commands/table.ts');
      await getValue(topic, key, options, context);
    },
  );
  const put = addKeyed(table, 'put', 'set the value of a key, and print its new version');
  put.argument('[VALUE]', 'the value (default: all of standard input)');
  addWriting(put, expectedOption().default('any')).action(
    async (topic: string, key: string, value: string | undefined, options: KeyWriteOptions) => {
      const { putValue } = await import('./commands/table.ts');
      await putValue(topic, key, value, options, context);
    },
  );
  const remove = addKeyed(table, 'delete', 'delete a key');
  addWriting(remove, expectedOption().default('any')).action(
    async (topic: string, key: string, options: KeyWriteOptions) => {
      const { deleteValue } = await import('./commands/table.ts');
      await deleteValue(topic, key, options, context);
    },
  );
  const watch = addKeyed(
    table,
    'watch',
    'print version and value of a key, now and as they change',
  );
  addConnection(watch.option('--json', 'print JSON')).action(
    async (topic: string, key: string, options: TableReadOptions) => {
      const { watchValue } = await import('./commands/table.ts');
      await watchValue(topic, key, options, context);
    },
  );
}

function addCreate(group: Command, kind: KeyIndex, what: string, context: CommandContext): void {
  const create = group
    .command('create')
    .description(`make a topic that ${what}, unless it exists`)
    .argument('<NAME>')
    .option('--partitions <N>', 'number of partitions, for good (default: 1)', wholeNumber(1))
    .option('--replication-factor <N>', "copies (default: the broker's)", wholeNumber(1, 32_767))
    .option('--config <KEY=VALUE>', 'a setting of the topic; may be repeated', addKeyValue);
  if (kind === 'events')
    create.option('--snapshots', 'also make the table in which entities keep their snapshots');
  create.option('--json', 'print JSON');
  addConnection(create).action(async (name: string, options: KeyedCreateOptions) => {
    const { createKeyedTopic } = await import('./commands/topic-create.ts');
    await createKeyedTopic(name, kind, options, context);
  });
}

const addKeyed = (group: Command, name: string, description: string): Command =>
  group.command(name).description(description).argument('<TOPIC>').argument('<KEY>');

const addWriting = (command: Command, expected: Option): Command =>
  addConnection(
    command
      .addOption(expected)
      .option('--id <ID>', 'names the write, so that a repeat stores nothing', someText)
      .addOption(
        new Option('--timeout <T>', 'how long to retry').argParser(duration).default(30_000, '30s'),
      )
      .option('--json', 'print JSON'),
  );

const expectedOption = (): Option =>
  new Option(
    '--expected <VERSION>',
    'the version that the key must have: a number, none for a new key, or any',
  ).argParser((text) => {
    if (text === 'none' || text === 'any') return text;
    if (/^\d+$/.test(text)) return anyNumber(text);
    throw new InvalidArgumentError('it must be a version such as 0, none for a new key, or any');
  });
