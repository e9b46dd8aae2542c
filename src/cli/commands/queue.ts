import { type Command, Option } from 'commander';
import { VarveError } from '../../client/errors.ts';
import type { QueueDescription, QueueSettings } from '../../client/main.ts';
import { describeQuantity, timeUnits } from '../../config/units.ts';
import { printable } from '../../model/printable.ts';
import { queueDeletionHarms } from '../../operations/harm-survey.ts';
import { formatColumns } from '../columns.ts';
import type { CommandContext } from '../command-context.ts';
import { withClient } from '../connection.ts';
import { addAdminOptions, addNoun } from '../declare.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import {
  addHeaderValue,
  addItem,
  addPartitions,
  duration,
  durationOrZero,
  someText,
  startPosition,
  wholeNumber,
} from '../option-values.ts';
import { formatCount } from '../progress.ts';
import { clientPosition, START_POSITION_FORMS } from '../start-position.ts';
import { askingOf, warnOfHarm } from '../warn-of-harm.ts';
import { showOrWatch } from '../watch.ts';
import { withAdmin } from '../with-admin.ts';
import { addRequest } from './queue-request.ts';

const HEAD = ['QUEUE', 'TOPICS', 'ATTEMPTS', 'BACK-OFF', 'LOCK', 'DEAD-LETTERS', 'HOLDS-RETENTION'];

const PARTITIONS_HEAD = ['TOPIC', 'PARTITION', 'WAITING', 'RUNNING', 'RETRYING', 'START-OFFSET'];

const CREATE_HELP = `
A queue that exists gets these settings, and the defaults of the others. Name all its topics again.

Examples:
  varve queue create mailers --topic mail --attempts 3 --backoff 10s
  varve queue create greeters --topic mail --header kind=welcome --key 'eu.*' --order key`;

export function addQueue(program: Command, context: CommandContext): void {
  const noun = addNoun(program, 'queue', 'make and show queues, and redrive dead letters');
  const create = noun
    .command('create')
    .description('make a queue, or change its settings')
    .argument('<NAME>')
    .requiredOption('--topic <TOPIC>', 'its records are the jobs; may be repeated', addItem)
    .option('--from <WHERE>', 'where it begins in new topics (default: earliest)', startPosition)
    .addOption(
      new Option('--order <ORDER>', 'key keeps the order of each key').choices(['key', 'none']),
    )
    .option('--key <PATTERN>', 'only such keys, * is any text; may be repeated', addItem)
    .option('--header <NAME=VALUE>', 'only records with it; may be repeated', addHeaderValue)
    .option('--attempts <N>', 'how often a job is tried (default: 5)', wholeNumber(1))
    .option('--backoff <T>', 'wait before the first retry; doubles (default: 1s)', durationOrZero)
    .option('--max-backoff <T>', 'longest wait before a retry (default: 10m)', durationOrZero)
    .option('--lock <T>', 'how long a worker may be silent (default: 30s)', duration)
    .option('--dead-letters <TOPIC>', 'where they go (default: NAME.dead-letters)', someText)
    .option('--no-hold-retention', 'let retention delete jobs that are not finished')
    .addHelpText('after', CREATE_HELP);
  addAdminOptions(create).action(async (name, options) => {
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
    await withAdmin(context, options, async (admin, call) => {
      const queue = await admin.createQueue(name, spec, call);
      return { json: queue, text: `queue ${name} is ready (${settingsText(queue)})\n` };
    });
  });

  const list = noun.command('list').description('list all queues');
  addAdminOptions(list).action((options) =>
    withAdmin(context, options, async (admin, call) => {
      const queues = await admin.listQueues(call);
      const rows = queues.map((each) => [
        each.name,
        each.topics.join(','),
        each.attempts,
        backoffText(each),
        durationText(each.lockMs),
        each.deadLetters,
        each.holdRetention ? 'yes' : 'no',
      ]);
      return { json: queues, text: formatColumns(HEAD, rows) };
    }),
  );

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
    .option('--dry-run', 'only show what would change');
  addAdminOptions(reset).action(async (name, options) => {
    const { env } = context;
    const { dryRun = false, topic: choices } = options;
    const topics = choices?.map(({ topic, partition }) =>
      partition === undefined ? topic : { topic, partitions: [partition] },
    );
    const where = { to: clientPosition(options.to, env.clock.wallMs()), ...(topics && { topics }) };
    await withAdmin(context, options, async (admin, { signal }) => {
      const starts = await admin.resetQueue(name, where, { signal, validateOnly: dryRun });
      const rows = starts.map(({ topic, partition, offset }) => [topic, partition, offset]);
      const table = formatColumns(['TOPIC', 'PARTITION', 'OFFSET'], rows);
      return {
        json: starts,
        text: `${name} ${dryRun ? 'would go' : 'goes'} on at these offsets\n${table}`,
      };
    }).catch(explainUnknown(name));
  });

  const redrive = noun
    .command('redrive')
    .description('move dead letters back to the queue, where they get all attempts again')
    .argument('<NAME>')
    .option('--limit <N>', 'only the oldest so many', wholeNumber(1, Number.MAX_SAFE_INTEGER));
  addAdminOptions(redrive).action((name, options) =>
    withAdmin(context, options, async (admin, { signal }) => {
      const { limit = Number.MAX_SAFE_INTEGER } = options;
      const count = await admin.redrive(name, { limit, signal });
      const letters = `${formatCount(count)} dead letter${count === 1 ? '' : 's'}`;
      return { json: { name, count }, text: `moved ${letters} back to ${name}\n` };
    }).catch(explainUnknown(name)),
  );

  const remove = noun
    .command('delete')
    .description('delete a queue; its topics and dead letters stay')
    .argument('<NAME>')
    .option('--yes', 'do not wait after a warning');
  addAdminOptions(remove).action((name, options) =>
    withAdmin(context, options, async (admin, call) => {
      const harms = await queueDeletionHarms(askingOf(admin, context), name);
      const warned = await warnOfHarm(harms, options, context);
      await admin.deleteQueue(name, call);
      return { json: { name, ...warned }, text: `deleted ${name}\n` };
    }).catch(explainUnknown(name)),
  );
}

/** As an option takes it, and as one word for `awk`. */
const durationText = (ms: number): string => describeQuantity(ms, timeUnits).replace(' ', '');

const backoffText = ({ backoff }: QueueSettings): string =>
  `${durationText(backoff.firstMs)}-${durationText(backoff.maxMs)}`;

/** All settings of a queue on one line. */
const settingsText = (queue: QueueSettings): string =>
  [
    `topics: ${queue.topics.join(',')}`,
    ...(queue.order === 'key' ? ['order: key'] : []),
    ...(Object.keys(queue.filter).length > 0
      ? [`filter: ${printable(JSON.stringify(queue.filter))}`]
      : []),
    `attempts: ${queue.attempts}`,
    `back-off: ${backoffText(queue)}`,
    `lock: ${durationText(queue.lockMs)}`,
    `dead letters: ${queue.deadLetters}`,
    `holds retention: ${queue.holdRetention ? 'yes' : 'no'}`,
  ].join(', ');

/** For a missing queue, the client's error would advise a call in TypeScript. */
const explainUnknown = (name: string) => (cause: unknown) => {
  if (!VarveError.is(cause) || cause.code !== 'UNKNOWN_QUEUE') throw cause;
  const detail = `there is no queue ${JSON.stringify(name)} (see: varve queue list)`;
  throw new CommandError(ExitCode.notFound, detail, { cause });
};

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
    formatColumns(PARTITIONS_HEAD, rows),
    ...queue.deniedTopics.map(({ message }) => `not counted: ${printable(message)}\n`),
    ...queue.obstacles.map((obstacle) => `obstacle: ${printable(obstacle)}\n`),
  ].join('');
}
