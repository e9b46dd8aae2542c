import type { Command } from 'commander';
import { printable } from '../../base/model/printable.ts';
import type { QueueDescription } from '../../client/main.ts';
import { queueDeletionImpacts } from '../../tools/operations/assess-impact.ts';
import { addAdminOptions, addNoun } from '../arguments/declare.ts';
import { addPartitions, startPosition } from '../arguments/option-values.ts';
import { clientPosition, START_POSITION_FORMS } from '../arguments/start-position.ts';
import { withClient } from '../cluster/connection.ts';
import { withAdmin } from '../cluster/with-admin.ts';
import type { CommandContext } from '../command-context.ts';
import { formatColumns } from '../output/columns.ts';
import { formatCount } from '../output/progress.ts';
import { showOrWatch } from '../output/watch.ts';
import { confirm, confirming } from '../warnings/confirm.ts';
import { askingOf, warnOfImpact } from '../warnings/warn-of-impact.ts';
import { addDeadLetters } from './queue-dead-letters.ts';
import { addJobs } from './queue-jobs.ts';
import { addRequest } from './queue-request.ts';
import { addQueueSettings } from './queue-settings.ts';
import { explainUnknown, settingsText, timeText } from './queue-text.ts';

const PARTITIONS_HEAD = ['TOPIC', 'PARTITION', 'WAITING', 'RUNNING', 'RETRYING', 'START-OFFSET'];

export function addQueue(program: Command, context: CommandContext): void {
  const noun = addNoun(
    program,
    'queue',
    'make, show and steer queues, their jobs and their dead letters',
  );
  addQueueSettings(noun, context);

  const describe = noun
    .command('describe')
    .description('count the unfinished jobs and dead letters, and show what holds the queue up')
    .argument('<NAME>')
    .option('--watch', 'show it again every two seconds');
  addAdminOptions(describe).action(async (name, options) => {
    const { output, signal } = context;
    await withClient(context, options, (client) =>
      showOrWatch(options, context, async () => {
        const queue = await client.admin().describeQueue(name, { signal });
        if (options.json) await output.writeJson({ ...queue, partitions: partitionsOf(queue) });
        else await output.write(queueText(queue));
      }),
    ).catch(explainUnknown(name));
  });

  addJobs(noun, context);
  addRequest(noun, context, explainUnknown);

  const reset = noun
    .command('reset')
    .description('say where a queue goes on; earlier records count as finished, later ones as new')
    .argument('<NAME>')
    .requiredOption('--to <WHERE>', START_POSITION_FORMS, startPosition)
    .option(
      '--topic <T[:PARTITIONS]>',
      'only this, as mail or mail:0,2; may be repeated',
      addPartitions,
    )
    .option('--yes', 'give up unfinished jobs before a time or offset')
    .option('--dry-run', 'only show what would change');
  addAdminOptions(reset).action(async (name, options) => {
    const { env } = context;
    const { dryRun = false, topic: choices } = options;
    const topics = choices?.map(({ topic, partition }) =>
      partition === undefined ? topic : { topic, partitions: [partition] },
    );
    const where = { to: clientPosition(options.to, env.clock.wallMs()), ...(topics && { topics }) };
    await withAdmin(context, options, async (admin, { signal }) => {
      const starts = await confirming(options, context, (force) =>
        admin.resetQueue(name, where, { signal, validateOnly: dryRun, force }),
      );
      const rows = starts.map(({ topic, partition, offset }) => [topic, partition, offset]);
      const table = formatColumns(['TOPIC', 'PARTITION', 'OFFSET'], rows);
      return {
        json: starts,
        text: `${name} ${dryRun ? 'would go' : 'goes'} on at these offsets\n${table}`,
      };
    }).catch(explainUnknown(name));
  });

  addDeadLetters(noun, context);

  const remove = noun
    .command('delete')
    .description('delete a queue; its topics and dead letters stay')
    .argument('<NAME>')
    .option('--yes', 'give up its unfinished jobs');
  addAdminOptions(remove).action((name, options) =>
    withAdmin(context, options, async (admin, call) => {
      const impacts = await queueDeletionImpacts(askingOf(admin, context), name);
      const losesJobs = impacts.some(({ deletes }) => deletes);
      const confirmed = { yes: options.yes || losesJobs };
      const warned = await warnOfImpact(impacts, confirmed, context);
      if (losesJobs) await confirm(options, context);
      await confirming(confirmed, context, (force) => admin.deleteQueue(name, { ...call, force }));
      return { json: { name, ...warned }, text: `deleted ${name}\n` };
    }).catch(explainUnknown(name)),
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

function backlogsText({ backlogs }: QueueDescription): string {
  if (backlogs === undefined) return '';
  const rows = backlogs.map(({ key, topic, partition, waiting }) => [
    key ?? '-',
    topic,
    partition,
    waiting,
  ]);
  return `largest backlogs:\n${formatColumns(['KEY', 'TOPIC', 'PARTITION', 'WAITING'], rows)}`;
}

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
    `${queue.name}: ${queue.paused ? 'paused, ' : ''}${least}${counts.join(', ')}\n`,
    `${settingsText(queue)}\n`,
    queue.altered ? `set by alter, and kept by create: ${queue.altered.join(', ')}\n` : '',
    queue.oldestMs === null ? '' : `oldest job: ${timeText(queue.oldestMs)}\n`,
    queue.blocked === 0 ? '' : `waiting for their keys: ${formatCount(queue.blocked)}\n`,
    queue.heldTopics.length === 0 ? '' : `holds back the retention of: ${queue.heldTopics}\n`,
    queue.unheldTopics ? `retention does not wait for its jobs in: ${queue.unheldTopics}\n` : '',
    formatColumns(PARTITIONS_HEAD, rows),
    backlogsText(queue),
    ...queue.deniedTopics.map(({ message }) => `not counted: ${printable(message)}\n`),
    ...queue.obstacles.map((obstacle) => `obstacle: ${printable(obstacle)}\n`),
  ].join('');
}
