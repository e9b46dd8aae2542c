import type { Command } from 'commander';
import { textField } from '../../base/codec/record-text.ts';
import type { Version } from '../../client/main.ts';
import { addAdminOptions, addConnection, addNoun } from '../arguments/declare.ts';
import {
  addKeyed,
  addWriting,
  expectedOption,
  wholeInput,
  withKeyedTopic,
  writeKey,
} from '../cluster/keyed-topics.ts';
import type { CommandContext } from '../command-context.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { readChunks } from '../input/input.ts';
import { isBlank } from '../input/line-reader.ts';
import { addKeyedCreate } from './topic/create.ts';

export function addTable(program: Command, context: CommandContext): void {
  const noun = addNoun(program, 'table', 'get, set and watch the value of a key');
  addKeyedCreate(noun, 'table', 'keeps the newest value of each key', context);

  const get = addKeyed(noun, 'get', 'print the value of a key; exits with 3 if it has none');
  addConnection(get.option('--json', 'print JSON, with the version')).action(
    (topic, key, options) =>
      withKeyedTopic({ kind: 'table', topic, key }, options, context, async (client) => {
        const { output, signal } = context;
        const entry = await client.table(topic).get(key, { signal });
        if (entry.version === 'none')
          throw new CommandError(ExitCode.notFound, `${topic} has no key ${JSON.stringify(key)}`);
        if (options.json) await output.writeJson(fieldsOf(key, entry));
        else await output.write(lineOf('', entry.value));
      }),
  );

  const put = addKeyed(noun, 'put', 'set the value of a key, and print its new version')
    .argument('[VALUE]', 'the value (default: all of standard input)')
    .addOption(expectedOption().default('any'));
  addWriting(put).action(async (topic, key, text, options) => {
    const { input, signal } = context;
    const value =
      text === undefined ? await wholeInput(readChunks(input, signal), signal) : Buffer.from(text);
    // A command that fails before a pipe gives no bytes or a blank line, and must not wipe the value.
    if (text === undefined && isBlank(value)) {
      const message =
        "there is no value; give it on standard input or as an argument, '' for an empty one";
      throw new CommandError(ExitCode.usage, message);
    }
    if (isBlank(value))
      context.errors.tell('warning: the value is blank, and a reader of JSON refuses it\n');
    await writeKey({ kind: 'table', topic, key }, options, context, (client, write) =>
      client.table(topic).put(key, value, write),
    );
  });

  const remove = addKeyed(noun, 'delete', 'delete a key').addOption(
    expectedOption().default('any'),
  );
  addWriting(remove).action((topic, key, options) =>
    writeKey({ kind: 'table', topic, key }, options, context, (client, write) =>
      client.table(topic).delete(key, write),
    ),
  );

  const watch = addKeyed(noun, 'watch', 'print version and value of a key, now and as they change');
  addAdminOptions(watch).action((topic, key, options) =>
    withKeyedTopic({ kind: 'table', topic, key }, options, context, async (client) => {
      const { output, signal } = context;
      for await (const entry of client.table(topic).watch(key, { signal })) {
        if (options.json) await output.writeJson(fieldsOf(key, entry));
        else if (entry.version === 'none') await output.write('none\n');
        else await output.write(lineOf(`${entry.version}\t`, entry.value));
      }
    }),
  );
}

interface Entry {
  readonly version: Version;
  readonly value: Uint8Array | null | undefined;
}

const fieldsOf = (key: string, { version, value }: Entry): object => ({
  key,
  version,
  ...textField('value', value ?? null),
});

const lineOf = (prefix: string, value: Uint8Array): Uint8Array =>
  Buffer.concat([Buffer.from(prefix), value, Buffer.from('\n')]);
