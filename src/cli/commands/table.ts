import type { Version } from '../../client/main.ts';
import { textField } from '../../codec/record-text.ts';
import type { CommandContext } from '../command-context.ts';
import type { ConnectionOptions } from '../connection.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { readChunks } from '../input.ts';
import { type KeyWriteOptions, wholeInput, withKeyedTopic, writeKey } from '../keyed-topics.ts';

export interface TableReadOptions extends ConnectionOptions {
  readonly json?: boolean;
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

export async function getValue(
  topic: string,
  key: string,
  options: TableReadOptions,
  context: CommandContext,
): Promise<void> {
  const { output, signal } = context;
  await withKeyedTopic({ kind: 'table', topic, key }, options, context, async (client) => {
    const entry = await client.table(topic).get(key, { signal });
    if (entry.version === 'none')
      throw new CommandError(ExitCode.notFound, `${topic} has no key ${JSON.stringify(key)}`);
    if (options.json) await output.writeJson(fieldsOf(key, entry));
    else await output.write(lineOf('', entry.value));
  });
}

export async function putValue(
  topic: string,
  key: string,
  text: string | undefined,
  options: KeyWriteOptions,
  context: CommandContext,
): Promise<void> {
  const { input, signal } = context;
  const value =
    text === undefined ? await wholeInput(readChunks(input, signal), signal) : Buffer.from(text);
  // A command that fails before a pipe gives no bytes, and must not wipe the value.
  if (text === undefined && value.length === 0) {
    const message =
      "there is no value; give it on standard input or as an argument, '' for an empty one";
    throw new CommandError(ExitCode.usage, message);
  }
  await writeKey({ kind: 'table', topic, key }, options, context, (client, write) =>
    client.table(topic).put(key, value, write),
  );
}

export async function deleteValue(
  topic: string,
  key: string,
  options: KeyWriteOptions,
  context: CommandContext,
): Promise<void> {
  await writeKey({ kind: 'table', topic, key }, options, context, (client, write) =>
    client.table(topic).delete(key, write),
  );
}

export async function watchValue(
  topic: string,
  key: string,
  options: TableReadOptions,
  context: CommandContext,
): Promise<void> {
  const { output, signal } = context;
  await withKeyedTopic({ kind: 'table', topic, key }, options, context, async (client) => {
    for await (const entry of client.table(topic).watch(key, { signal })) {
      if (options.json) await output.writeJson(fieldsOf(key, entry));
      else if (entry.version === 'none') await output.write('none\n');
      else await output.write(lineOf(`${entry.version}\t`, entry.value));
    }
  });
}
