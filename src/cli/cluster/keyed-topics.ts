import { type Command, InvalidArgumentError, Option, type OptionValues } from 'commander';
import { VarveError } from '../../client/errors.ts';
import type { Client, Expected, Version, WriteOptions, Written } from '../../client/main.ts';
import { addAdminOptions } from '../arguments/declare.ts';
import { anyNumber, duration, someText } from '../arguments/option-values.ts';
import type { CommandContext } from '../command-context.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { type ConnectionOptions, withClient } from './connection.ts';

/** The `key.index` of a topic, and the command that works on such topics. */
export type KeyIndex = 'events' | 'table';

export interface KeyWriteOptions extends ConnectionOptions {
  readonly expected: Expected;
  readonly id?: string;
  readonly timeout: number;
  readonly json?: boolean;
}

export interface KeyPlace {
  readonly kind: KeyIndex;
  readonly topic: string;
  readonly key: string;
}

export const addKeyed = (
  noun: Command,
  name: string,
  description: string,
): Command<[topic: string, key: string]> =>
  noun.command(name).description(description).argument('<TOPIC>').argument('<KEY>');

export function addWriting<Args extends unknown[], Options extends OptionValues>(
  command: Command<Args, Options>,
): Command<Args, Options & Omit<KeyWriteOptions, 'expected'>> {
  command
    .option('--id <ID>', 'names the write, so that a repeat stores nothing', someText)
    .addOption(timeoutOption());
  return addAdminOptions(command) as Command<Args, Options & Omit<KeyWriteOptions, 'expected'>>;
}

export const expectedOption = (): Option<'--expected <VERSION>', undefined, undefined, Expected> =>
  new Option(
    '--expected <VERSION>',
    'the version that the key must have: a number, none for a new key, or any',
  ).argParser<Expected>((text) => {
    if (text === 'none' || text === 'any') return text;
    if (/^\d+$/.test(text)) return anyNumber(text);
    throw new InvalidArgumentError('it must be a version such as 0, none for a new key, or any');
  });

/**
 * Like `withClient`. The client's errors advise an application, so this says what to type instead.
 */
export async function withKeyedTopic(
  { kind, topic }: KeyPlace,
  options: ConnectionOptions,
  context: CommandContext,
  work: (client: Client) => Promise<void>,
): Promise<void> {
  await withClient(context, options, async (client) => {
    try {
      await work(client);
    } catch (cause) {
      if (!VarveError.is(cause)) throw cause;
      if (cause.code === 'UNKNOWN_TOPIC_OR_PARTITION') {
        const message = `topic ${topic} does not exist; make it with: varve ${kind} create ${topic}`;
        throw new CommandError(ExitCode.notFound, message, { cause });
      }
      if (cause.appendId !== undefined) {
        const message = `${(cause.cause as Error).message}; it may be stored: repeat the command with --id=${cause.appendId}, which stores it at most once`;
        throw new CommandError(ExitCode.timeout, message, { cause });
      }
      const found = cause.code === 'INVALID_ARGUMENT' ? await keyIndexOf(client, topic) : undefined;
      if (found === undefined || found === kind) throw cause;
      const advice =
        found === 'none' ? `make a new one with: varve ${kind} create` : `use: varve ${found}`;
      const message = `topic ${topic} has key.index=${found}, not ${kind}; ${advice}`;
      throw new CommandError(ExitCode.refused, message, { cause });
    }
  });
}

/** Undefined if the broker does not tell. */
async function keyIndexOf(client: Client, topic: string): Promise<string | undefined> {
  const [found] = await client
    .admin()
    .describeConfigs([topic])
    .catch(() => []);
  if (found === undefined || found.error !== undefined) return undefined;
  return found.entries.find(({ name }) => name === 'key.index')?.value ?? 'none';
}

export const timeoutOption = (): Option<'--timeout <T>', undefined, number, number> =>
  new Option('--timeout <T>', 'how long to retry').argParser(duration).default(30_000, '30s');

/** Runs a write and prints the version that the key has then. A conflict is a refusal. */
export async function writeKey(
  place: KeyPlace,
  options: KeyWriteOptions,
  context: CommandContext,
  write: (
    client: Client,
    options: WriteOptions & { readonly expected: Expected },
  ) => Promise<Written & { readonly version: Version; readonly unfinishedJobs?: unknown }>,
): Promise<void> {
  const { output, errors, signal } = context;
  const { expected, id, timeout: timeoutMs, json } = options;
  const { key } = place;
  await withKeyedTopic(place, options, context, async (client) => {
    try {
      const written = await write(client, { expected, id, timeoutMs, signal });
      const { version, partition, duplicate, unfinishedJobs } = written;
      if (json)
        return await output.writeJson({ key, version, partition, duplicate, unfinishedJobs });
      if (duplicate) errors.tell('warning: a write with this --id is stored; nothing was added\n');
      await output.write(`${version}\n`);
    } catch (cause) {
      if (!VarveError.is(cause) || cause.conflicts === undefined) throw cause;
      // A reader that has gone away must not turn the refusal into a success.
      if (json) output.tell(`${JSON.stringify({ error: cause.code, ...cause.conflicts[0] })}\n`);
      throw new CommandError(ExitCode.refused, cause.message, { cause });
    }
  });
}

/** The largest message that a broker takes, unless its settings say otherwise. */
const MAX_INPUT_BYTES = 16 * 1024 * 1024;

/** All chunks as one, for a write that must be whole. */
export async function wholeInput(
  chunks: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const all: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of chunks) {
    bytes += chunk.length;
    if (bytes > MAX_INPUT_BYTES) {
      const message = `the input has more than ${MAX_INPUT_BYTES} bytes, and one write must fit max.message.bytes of its topic; nothing was stored`;
      throw new CommandError(ExitCode.refused, message);
    }
    all.push(chunk);
  }
  // A signal ends the input early.
  signal.throwIfAborted();
  return Buffer.concat(all);
}
