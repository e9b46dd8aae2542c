import { type Command, Option } from 'commander';
import type { Timer } from '../../base/env/ports.ts';
import { SHOWING_RECORDS } from '../../client/consumer/consumer-options.ts';
import type { Client, ConsumedBatch, GroupConsumer } from '../../client/main.ts';
import { addConnection, addLineFormat, type OptionsOf } from '../arguments/declare.ts';
import { anyNumber, someText, startPosition, wholeNumber } from '../arguments/option-values.ts';
import { clientPosition, START_POSITION_FORMS } from '../arguments/start-position.ts';
import { checkStart } from '../cluster/check-start.ts';
import { withClient } from '../cluster/connection.ts';
import type { CommandContext } from '../command-context.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { ChunkedOutput } from '../output/chunked-output.ts';
import { addLine } from '../output/record-lines.ts';
import { schemaNotices } from '../output/schema-notices.ts';
import { tellOffline } from '../warnings/offline-notice.ts';

const QUIET_MS = 1_000;
/** A group cannot move a partition during a batch, so a member then gives back what is left. */
const BATCH_MS = 1_000;

function consumeCommand(program: Command) {
  const command = program
    .command('consume')
    .description('print records as they arrive')
    .argument('<TOPIC>')
    .addOption(
      new Option('--group <GROUP>', 'go on where this consumer group is, and share its work')
        .argParser(someText)
        .conflicts(['partition', 'last', 'untilEnd']),
    )
    .option('--partition <P>', 'read this partition only', wholeNumber(0))
    .option(
      '--from <WHERE>',
      `${START_POSITION_FORMS} (default: latest, or earliest with --until-end or --group)`,
      startPosition,
    )
    .addOption(
      new Option('--last <N>', 'begin so many records before the end of each partition')
        .argParser(anyNumber)
        .conflicts('from'),
    )
    .option('--until-end', 'stop after the last record that was there at the start')
    .option(
      '--rack <NAME>',
      'read from replicas in this rack (see replica.selector.class)',
      someText,
    )
    .option('--max-records <N>', 'stop after so many', anyNumber);
  return addConnection(addLineFormat(command));
}

type ConsumeOptions = OptionsOf<typeof consumeCommand>;

export function addConsume(program: Command, context: CommandContext): void {
  consumeCommand(program).action(async (topic, options) => {
    const membership = membershipOf(options);
    if (options.maxRecords === 0) return;
    await withClient(context, options, async (client) => {
      await tellOffline(client, context, topic, options.partition);
      if (membership === undefined) await copyRecords(topic, options, context, client);
      else await copyShare(topic, membership, options, context, client);
    });
  });
}

interface Membership {
  readonly group: string;
  /** Where the group begins in a partition for which it has no offset. */
  readonly from?: 'earliest' | 'latest';
}

function membershipOf({ group, from }: ConsumeOptions): Membership | undefined {
  if (group === undefined) return undefined;
  if (from === undefined) return { group };
  if (typeof from === 'string') return { group, from };
  const message =
    '--from with --group is earliest or latest, and only counts where the group has no offset; `varve group reset` sets others';
  throw new CommandError(ExitCode.usage, message);
}

/** Prints the records that a group assigns to this member. A written record is processed. */
async function copyShare(
  topic: string,
  membership: Membership,
  options: ConsumeOptions,
  context: CommandContext,
  client: Client,
): Promise<void> {
  const { rack } = options;
  const consumer = client.consumer({
    ...membership,
    topics: [topic],
    ...(rack === undefined ? {} : { rack }),
    lendValues: true,
    signal: context.signal,
  });
  try {
    // Leaving the loop does not mark its batch as processed, so the rest stays for the next member.
    await print(topic, consumer.batches(), options, context, consumer);
  } finally {
    await consumer.close();
  }
}

async function copyRecords(
  topic: string,
  options: ConsumeOptions,
  context: CommandContext,
  client: Client,
): Promise<void> {
  const { partition, last, untilEnd, rack } = options;
  const { from = untilEnd ? 'earliest' : 'latest' } = options;
  const consumer = client.consumer({
    topics: [partition === undefined ? topic : { topic, partition }],
    from: last === undefined ? clientPosition(from, context.env.clock.wallMs()) : { last },
    ...(untilEnd ? { until: 'end' as const } : {}),
    ...SHOWING_RECORDS,
    ...(rack === undefined ? {} : { rack }),
    lendValues: true,
    signal: context.signal,
  });
  try {
    if (untilEnd) await checkStart(topic, options, client, context.signal);
    await print(topic, consumer.batches(), options, context);
  } finally {
    await consumer.close();
  }
}

/**
 * Writes each batch before it asks for the next. A slow reader may take minutes for one, so after
 * each chunk a member marks its records as processed, and a signal ends the loop.
 */
async function print(
  topic: string,
  batches: AsyncIterable<ConsumedBatch>,
  options: ConsumeOptions,
  context: CommandContext,
  member?: GroupConsumer,
): Promise<void> {
  const { untilEnd, maxRecords = Number.POSITIVE_INFINITY } = options;
  const { clock } = context.env;
  const output = new ChunkedOutput(context.output);
  const waiting = new WaitingNotice(topic, context);
  const noteSchemas = schemaNotices(context.errors);
  let left = maxRecords;
  try {
    if (!untilEnd) waiting.begin();
    for await (const { records } of batches) {
      const endMs = clock.monotonicMs() + BATCH_MS;
      for (let at = 0; at < records.length; at++) {
        const record = records[at]!;
        const next = records[at + 1];
        noteSchemas(record);
        addLine(output, record, options);
        if (--left > 0 && next !== undefined && !output.isFull) continue;
        await output.flush();
        if (left === 0) return await member?.commit(record);
        member?.finish(record);
        context.signal.throwIfAborted();
        if (member !== undefined && next !== undefined && clock.monotonicMs() > endMs) {
          member.giveUp(next);
          break;
        }
      }
      if (!untilEnd) waiting.begin();
    }
  } finally {
    waiting.end();
  }
}

/** Says once, on a terminal, that a command without output is waiting and not stuck. */
class WaitingNotice {
  readonly #topic: string;
  readonly #context: CommandContext;
  #timer: Timer | undefined;
  #isShown: boolean;

  constructor(topic: string, context: CommandContext) {
    this.#topic = topic;
    this.#context = context;
    this.#isShown = !context.errors.isTerminal;
  }

  /** Call this while no record has arrived yet. */
  begin(): void {
    this.#timer?.cancel();
    if (this.#isShown) return;
    this.#timer = this.#context.env.timers.after(QUIET_MS, () => {
      this.#isShown = true;
      this.#context.errors.tell(`waiting for new records of ${this.#topic}; Ctrl-C ends this\n`);
    });
  }

  end(): void {
    this.#timer?.cancel();
  }
}
