import { recordFields } from '../../codec/record-text.ts';
import { withoutMark } from '../byte-order-mark.ts';
import { ChunkedOutput } from '../chunked-output.ts';
import type { CommandContext } from '../command-context.ts';
import type { ConnectionOptions } from '../connection.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { readChunks } from '../input.ts';
import { type KeyWriteOptions, wholeInput, withKeyedTopic, writeKey } from '../keyed-topics.ts';
import { LineReader } from '../line-reader.ts';

export interface EventsReadOptions extends ConnectionOptions {
  readonly after?: number;
  readonly before?: number;
  readonly backwards?: boolean;
  readonly limit?: number;
  readonly follow?: boolean;
  readonly json?: boolean;
}

/** `varve events append`: the arguments, or else the lines of the input, become one append. */
export async function appendEvents(
  topic: string,
  key: string,
  given: readonly string[],
  options: KeyWriteOptions,
  context: CommandContext,
): Promise<void> {
  const events = given.length > 0 ? given.map((text) => Buffer.from(text)) : await lines(context);
  if (events.length === 0) {
    const message = 'there is no event; give events as arguments, or as lines of standard input';
    throw new CommandError(ExitCode.usage, message);
  }
  await writeKey({ kind: 'events', topic, key }, options, context, (client, write) =>
    client.eventStore(topic).append(key, events, write),
  );
}

async function lines({ input, signal }: CommandContext): Promise<Uint8Array[]> {
  const bytes = await wholeInput(withoutMark(readChunks(input, signal)), signal);
  const reader = new LineReader({
    maxLineBytes: bytes.length,
    keepsReturns: false,
    onTooLong() {},
  });
  return [...reader.lines(bytes), reader.end()].filter((line) => line !== undefined);
}

export interface EventsEraseOptions extends Omit<KeyWriteOptions, 'id' | 'timeout'> {
  readonly yes?: boolean;
}

const ERASE_TIMEOUT_MS = 30_000;

/** `varve events erase`: prints the version that the key has afterwards. */
export async function eraseEvents(
  topic: string,
  key: string,
  options: EventsEraseOptions,
  context: CommandContext,
): Promise<void> {
  const place = { kind: 'events', topic, key } as const;
  if (options.yes) {
    return await writeKey(
      place,
      { ...options, timeout: ERASE_TIMEOUT_MS },
      context,
      (client, { id: _, ...write }) => client.eventStore(topic).erase(key, write),
    );
  }
  let count = 0;
  await withKeyedTopic(place, options, context, async (client) => {
    for await (const _ of client.eventStore(topic).read(key, { signal: context.signal })) count++;
  });
  const lost = count === 1 ? '1 event' : `${count} events`;
  throw new CommandError(
    ExitCode.refused,
    `this erases ${lost} of key ${JSON.stringify(key)} in ${topic} for good; add --yes to do it`,
  );
}

/** `varve events read`: a line for each event. A key without events prints nothing. */
export async function readEvents(
  topic: string,
  key: string,
  options: EventsReadOptions,
  context: CommandContext,
): Promise<void> {
  const { after, before, backwards, limit, follow, json } = options;
  const { signal } = context;
  const output = new ChunkedOutput(context.output);
  await withKeyedTopic({ kind: 'events', topic, key }, options, context, async (client) => {
    const store = client.eventStore(topic);
    const events = follow
      ? store.subscribe(key, { after, signal })
      : store.read(key, { after, before, backwards, limit, signal });
    for await (const event of events) {
      const { partition, offset: version, value } = event;
      if (json) {
        const fields = recordFields({ ...event, key: Buffer.from(key) });
        output.add(JSON.stringify({ version, partition, ...fields }));
      } else {
        output.add(`${version}\t`);
        output.add(value ?? '');
      }
      output.add('\n');
      if (follow || output.isFull) await output.flush();
    }
    await output.flush();
  });
}
