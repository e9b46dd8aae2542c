import { queueDeletionHarms } from '../../operations/harm-survey.ts';
import { formatColumns } from '../columns.ts';
import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';
import type { PartitionChoice } from '../option-values.ts';
import { formatCount } from '../progress.ts';
import { backoffText, durationText, settingsText } from '../queue-settings.ts';
import { clientPosition, type StartPosition } from '../start-position.ts';
import { askingOf, type HarmOptions, warnOfHarm } from '../warn-of-harm.ts';
import { withQueue } from '../with-queue.ts';

export interface QueueCommandOptions extends ConnectionOptions {
  readonly json?: boolean;
}

export interface QueueCreateOptions extends QueueCommandOptions {
  readonly topic: readonly string[];
  readonly from?: StartPosition;
  readonly order?: 'key' | 'none';
  readonly key?: readonly string[];
  readonly header?: Readonly<Record<string, readonly string[]>>;
  readonly attempts?: number;
  readonly backoff?: number;
  readonly maxBackoff?: number;
  readonly lock?: number;
  readonly deadLetters?: string;
  readonly holdRetention: boolean;
}

export interface QueueResetOptions extends QueueCommandOptions {
  readonly to: StartPosition;
  readonly topic?: readonly PartitionChoice[];
  readonly dryRun?: boolean;
}

export interface QueueRedriveOptions extends QueueCommandOptions {
  readonly limit?: number;
}

export async function createQueue(
  name: string,
  options: QueueCreateOptions,
  context: CommandContext,
): Promise<void> {
  const { output, signal } = context;
  const { topic: topics, attempts, backoff, maxBackoff, lock, deadLetters } = options;
  const { from = 'earliest', order = 'none', key, header: headers = {} } = options;
  const spec = {
    topics,
    order,
    from: clientPosition(from, context.env.clock.wallMs()),
    filter: { headers, ...(key === undefined ? {} : { key }) },
    ...(attempts === undefined ? {} : { attempts }),
    backoff: {
      ...(backoff === undefined ? {} : { firstMs: backoff }),
      ...(maxBackoff === undefined ? {} : { maxMs: maxBackoff }),
    },
    ...(lock === undefined ? {} : { lockMs: lock }),
    ...(deadLetters === undefined ? {} : { deadLetters }),
    holdRetention: options.holdRetention,
  };
  await withClient(context, options, async (client) => {
    const queue = await client.admin().createQueue(name, spec, { signal });
    if (options.json) await output.writeJson(queue);
    else await output.write(`queue ${name} is ready (${settingsText(queue)})\n`);
  });
}

const HEAD = ['QUEUE', 'TOPICS', 'ATTEMPTS', 'BACK-OFF', 'LOCK', 'DEAD-LETTERS', 'HOLDS-RETENTION'];

export async function listQueues(
  options: QueueCommandOptions,
  context: CommandContext,
): Promise<void> {
  const { output, signal } = context;
  await withClient(context, options, async (client) => {
    const queues = await client.admin().listQueues({ signal });
    const rows = queues.map((each) => [
      each.name,
      each.topics.join(','),
      each.attempts,
      backoffText(each),
      durationText(each.lockMs),
      each.deadLetters,
      each.holdRetention ? 'yes' : 'no',
    ]);
    if (options.json) await output.writeJson(queues);
    else await output.write(formatColumns(HEAD, rows));
  });
}

export async function resetQueue(
  name: string,
  options: QueueResetOptions,
  context: CommandContext,
): Promise<void> {
  const { output, env, signal } = context;
  const { dryRun = false, topic: choices } = options;
  const topics = choices?.map(({ topic, partition }) =>
    partition === undefined ? topic : { topic, partitions: [partition] },
  );
  const reset = { to: clientPosition(options.to, env.clock.wallMs()), ...(topics && { topics }) };
  await withQueue(name, context, options, async (admin) => {
    const starts = await admin.resetQueue(name, reset, { signal, validateOnly: dryRun });
    const rows = starts.map(({ topic, partition, offset }) => [topic, partition, offset]);
    const table = formatColumns(['TOPIC', 'PARTITION', 'OFFSET'], rows);
    if (options.json) await output.writeJson(starts);
    else
      await output.write(`${name} ${dryRun ? 'would go' : 'goes'} on at these offsets\n${table}`);
  });
}

export async function redriveQueue(
  name: string,
  options: QueueRedriveOptions,
  context: CommandContext,
): Promise<void> {
  const { output, signal } = context;
  const { limit = Number.MAX_SAFE_INTEGER } = options;
  await withQueue(name, context, options, async (admin) => {
    const count = await admin.redrive(name, { limit, signal });
    const letters = `${formatCount(count)} dead letter${count === 1 ? '' : 's'}`;
    if (options.json) await output.writeJson({ name, count });
    else await output.write(`moved ${letters} back to ${name}\n`);
  });
}

export async function deleteQueue(
  name: string,
  options: QueueCommandOptions & HarmOptions,
  context: CommandContext,
): Promise<void> {
  const { output, signal } = context;
  await withQueue(name, context, options, async (admin) => {
    const harms = await queueDeletionHarms(askingOf(admin, context), name);
    const warned = await warnOfHarm(harms, options, context);
    await admin.deleteQueue(name, { signal });
    if (options.json) await output.writeJson({ name, ...warned });
    else await output.write(`deleted ${name}\n`);
  });
}
