import type { QueueDescription } from '../../client/main.ts';
import { printable } from '../../model/printable.ts';
import { formatColumns } from '../columns.ts';
import type { CommandContext } from '../command-context.ts';
import type { ConnectionOptions } from '../connection.ts';
import { formatCount } from '../progress.ts';
import { settingsText } from '../queue-settings.ts';
import { showOrWatch, type WatchOptions } from '../watch.ts';
import { withQueue } from '../with-queue.ts';

export interface QueueDescribeOptions extends ConnectionOptions, WatchOptions {}

/** `varve queue describe`: the settings, the unfinished jobs, and what holds them up. */
export async function describeQueue(
  name: string,
  options: QueueDescribeOptions,
  context: CommandContext,
): Promise<void> {
  const { output, signal } = context;
  await withQueue(name, context, options, (admin) =>
    showOrWatch(options, context, async () => {
      const queue = await admin.describeQueue(name, { signal });
      if (options.json) await output.writeJson({ ...queue, partitions: partitionsOf(queue) });
      else await output.write(queueText(queue));
    }),
  );
}

/**
 * The columns add up to the counts of the queue, whose `retrying` includes the dying jobs. What is
 * not known is null.
 */
const partitionsOf = ({ partitions }: QueueDescription) =>
  partitions.map(({ topic, partition, waiting, running, retrying, dying, ...rest }) => ({
    topic,
    partition,
    waiting,
    running,
    retrying: retrying + dying,
    startOffset: rest.startOffset < 0 ? null : rest.startOffset,
    obstacle: rest.obstacle === '' ? null : rest.obstacle,
  }));

/** A producer may give any number as a timestamp. */
const timeText = (ms: number): string => new Date(ms).toJSON() ?? `${ms}ms`;

const HEAD = ['TOPIC', 'PARTITION', 'WAITING', 'RUNNING', 'RETRYING', 'START-OFFSET'];

function queueText(queue: QueueDescription): string {
  // The counts lack the partitions that no leader has told, which an obstacle then names.
  const least = queue.obstacles.length > 0 ? 'at least ' : '';
  const counts = (['waiting', 'running', 'retrying', 'dead'] as const).map(
    (state) => `${formatCount(queue[state])} ${state}`,
  );
  const rows = partitionsOf(queue).map((each) => [
    each.topic,
    each.partition,
    each.waiting,
    each.running,
    each.retrying,
    each.startOffset ?? '-',
  ]);
  return [
    `${queue.name}: ${least}${counts.join(', ')}\n`,
    `${settingsText(queue)}\n`,
    queue.oldestMs === null ? '' : `oldest job: ${timeText(queue.oldestMs)}\n`,
    queue.blocked === 0 ? '' : `waiting for their keys: ${formatCount(queue.blocked)}\n`,
    queue.heldTopics.length === 0 ? '' : `holds back the retention of: ${queue.heldTopics}\n`,
    queue.unheldTopics ? `retention does not wait for its jobs in: ${queue.unheldTopics}\n` : '',
    formatColumns(HEAD, rows),
    ...queue.deniedTopics.map(({ message }) => `not counted: ${printable(message)}\n`),
    ...queue.obstacles.map((obstacle) => `obstacle: ${printable(obstacle)}\n`),
  ].join('');
}
