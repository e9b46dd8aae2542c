import { type Command, Option } from 'commander';
import { recordFields } from '../../base/codec/record-text.ts';
import { printable } from '../../base/model/printable.ts';
import { headerText } from '../../client/consumer/record-headers.ts';
import { PRINCIPAL_HEADER } from '../../core/records/principal-header.ts';
import { addAdminOptions, addNoun } from '../arguments/declare.ts';
import { anyNumber } from '../arguments/option-values.ts';
import {
  addKeyed,
  addWriting,
  expectedOption,
  timeoutOption,
  withKeyedTopic,
  writeKey,
} from '../cluster/keyed-topics.ts';
import type { CommandContext } from '../command-context.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { isBlank } from '../input/line-reader.ts';
import { ChunkedOutput } from '../output/chunked-output.ts';
import { inputEvents } from './events/input-events.ts';
import { addMoves } from './events/move.ts';
import { addKeyedCreate } from './topic/create.ts';

const APPEND_HELP = `
The version of a key is the offset of its newest event. The command prints the new one. If the key has
another version than the expected one, it stores nothing, names the actual version and exits with 4.

Examples:
  varve events append accounts ann 'deposited 100' --expected none
  varve events append accounts ann --expected 0 < events.txt`;

export function addEvents(program: Command, context: CommandContext): void {
  const noun = addNoun(program, 'events', 'append to a key, read its history, and move a store');
  addKeyedCreate(noun, 'events', 'keeps the whole history of each key', context);

  const append = addKeyed(noun, 'append', 'store events, all or none')
    .argument('[EVENT...]', 'the events (default: the lines of standard input that are not blank)')
    .addOption(expectedOption().makeOptionMandatory())
    .option('--allow-blank', 'store blank lines and arguments, too')
    .addHelpText('after', APPEND_HELP);
  addWriting(append).action(async (topic, key, given, options) => {
    const all =
      given.length > 0 ? given.map((text) => Buffer.from(text)) : await inputEvents(context);
    // A blank event is not JSON, so each later read of its key would fail.
    const events = options.allowBlank ? all : all.filter((event) => !isBlank(event));
    if (events.length < given.length) {
      const message = `event ${all.findIndex(isBlank) + 1} is blank, and a reader of JSON could never pass it; nothing was stored. If you mean it, add --allow-blank`;
      throw new CommandError(ExitCode.usage, message);
    }
    if (events.length === 0) {
      const message = 'there is no event; give events as arguments, or as lines of standard input';
      throw new CommandError(ExitCode.usage, message);
    }
    await writeKey({ kind: 'events', topic, key }, options, context, (client, write) =>
      client.eventStore(topic).append(key, events, write),
    );
  });

  const read = addKeyed(noun, 'read', 'print the events of a key, each after its version')
    .option('--after <VERSION>', 'only later events', anyNumber)
    .option('--before <VERSION>', 'only earlier events', anyNumber)
    .option('--backwards', 'the newest event first')
    .option('--limit <N>', 'stop after so many', anyNumber)
    .option('--long', 'add the time and the writer of each event (default on a terminal)')
    .addOption(
      new Option('--follow', 'go on with new events').conflicts(['before', 'backwards', 'limit']),
    );
  // A key without events prints nothing.
  addAdminOptions(read).action(async (topic, key, options) => {
    const { after, before, backwards, limit, follow, json } = options;
    const { long = context.output.isTerminal } = options;
    const { signal } = context;
    const output = new ChunkedOutput(context.output);
    await withKeyedTopic({ kind: 'events', topic, key }, options, context, async (client) => {
      const store = client.eventStore(topic);
      const onErase = async (version: number): Promise<void> =>
        void (await context.errors.write(`the events up to version ${version} were erased\n`));
      const events = follow
        ? store.subscribe(key, { after, signal, onErase })
        : store.read(key, { after, before, backwards, limit, signal });
      for await (const event of events) {
        const { partition, offset: version, value } = event;
        if (json) {
          const fields = recordFields({ ...event, key: Buffer.from(key) });
          output.add(JSON.stringify({ version, partition, ...fields }));
        } else if (long) {
          const writer = printable(headerText(event, PRINCIPAL_HEADER) ?? '-');
          output.add(`${version}\t${new Date(event.timestampMs).toISOString()}\t${writer}\t`);
          // Further lines stay in their column, so that none passes for the event of another writer.
          const text = Buffer.from(value ?? []).toString('latin1');
          output.add(Buffer.from(text.replaceAll('\n', '\n\t\t\t'), 'latin1'));
        } else {
          output.add(`${version}\t`);
          output.add(value ?? '');
        }
        output.add('\n');
        if (follow || output.isFull) await output.flush();
      }
      await output.flush();
    });
  });

  const erase = addKeyed(noun, 'erase', 'erase all events of a key, for good')
    .addOption(expectedOption().default('any'))
    .option('--if-finished', 'wait for jobs and dead letters of the key, then refuse (default)')
    .option('--no-if-finished', 'erase at once, and drop those jobs')
    .addOption(timeoutOption())
    .option('--yes', 'do it; otherwise it only says what is lost');
  // Prints the version that the key has afterwards.
  addAdminOptions(erase).action(async (topic, key, options) => {
    const place = { kind: 'events', topic, key } as const;
    if (options.yes) {
      return await writeKey(place, options, context, (client, { id: _, ...write }) =>
        client.eventStore(topic).erase(key, { ...write, ifFinished: options.ifFinished ?? true }),
      );
    }
    let lost = 'all events';
    await withKeyedTopic(place, options, context, async (client) => {
      const { signal } = context;
      // A store that has moved may take erasures, but cannot be read by key.
      if ((await client.admin().describeTopic(topic, { signal })).movedTo) return;
      let count = 0;
      for await (const _ of client.eventStore(topic).read(key, { signal })) count++;
      lost = count === 1 ? '1 event' : `${count} events`;
    });
    throw new CommandError(
      ExitCode.refused,
      `this erases ${lost} of key ${JSON.stringify(key)} in ${topic} for good; add --yes to do it`,
    );
  });

  addMoves(noun, context);
}
