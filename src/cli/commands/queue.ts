import { formatColumns } from '../columns.ts';
import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';
import { formatCount } from '../progress.ts';
import { backoffText, durationText, settingsText } from '../queue-settings.ts';
import { withQueue } from '../with-queue.ts';

export interface QueueCommandOptions extends ConnectionOptions {
  readonly json?: boolean;
}

export interface QueueCreateOptions extends QueueCommandOptions {
  readonly topic: readonly string[];
  readonly attempts?: number;
  readonly backoff?: number;
  readonly maxBackoff?: number;
  readonly lock?: number;
  readonly deadLetters?: string;
  readonly holdRetention: boolean;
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
  const spec = {
    topics,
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
      ...[each.name, each.topics.join(','), each.attempts, backoffText(each)],
      ...[durationText(each.lockMs), each.deadLetters, each.holdRetention ? 'yes' : 'no'],
    ]);
    if (options.json) await output.writeJson(queues);
    else await output.write(formatColumns(HEAD, rows));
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
  options: QueueCommandOptions,
  context: CommandContext,
): Promise<void> {
  const { output, signal } = context;
  await withQueue(name, context, options, async (admin) => {
    await admin.deleteQueue(name, { signal });
    if (options.json) await output.writeJson({ name });
    else await output.write(`deleted ${name}\n`);
  });
}
