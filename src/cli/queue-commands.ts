import { type Command, Option } from 'commander';
import type { CommandContext } from './command-context.ts';
import { addConnection, addGroup } from './command-groups.ts';
import type {
  QueueCommandOptions,
  QueueCreateOptions,
  QueueRedriveOptions,
  QueueResetOptions,
} from './commands/queue.ts';
import type { QueueDescribeOptions } from './commands/queue-describe.ts';
import {
  addHeaderValue,
  addItem,
  addPartitions,
  duration,
  durationOrZero,
  someText,
  startPosition,
  wholeNumber,
} from './option-values.ts';
import { START_POSITION_FORMS } from './start-position.ts';

const CREATE_HELP = `
A queue that exists gets these settings, and the defaults of the others. Name all its topics again.

Examples:
  varve queue create mailers --topic mail --attempts 3 --backoff 10s
  varve queue create greeters --topic mail --header kind=welcome --key 'eu.*' --order key`;

export function addQueue(program: Command, context: CommandContext): void {
  const queue = addGroup(program, 'queue', 'make and show queues, and redrive dead letters');
  addCreate(queue, context);
  const list = queue.command('list').description('list all queues').option('--json', 'print JSON');
  addConnection(list).action(async (options: QueueCommandOptions) => {
    const { listQueues } = await import('./commands/queue.ts');
    await listQueues(options, context);
  });
  const describe = queue
    .command('describe')
    .description('count the unfinished jobs and dead letters, and show what holds the queue up')
    .argument('<NAME>')
    .option('--watch', 'show it again every two seconds')
    .option('--json', 'print JSON');
  addConnection(describe).action(async (name: string, options: QueueDescribeOptions) => {
    const { describeQueue } = await import('./commands/queue-describe.ts');
    await describeQueue(name, options, context);
  });
  addReset(queue, context);
  const redrive = queue
    .command('redrive')
    .description('move dead letters back to the queue, where they get all attempts again')
    .argument('<NAME>')
    .option('--limit <N>', 'only the oldest so many', wholeNumber(1, Number.MAX_SAFE_INTEGER))
    .option('--json', 'print JSON');
  addConnection(redrive).action(async (name: string, options: QueueRedriveOptions) => {
    const { redriveQueue } = await import('./commands/queue.ts');
    await redriveQueue(name, options, context);
  });
  const remove = queue
    .command('delete')
    .description('delete a queue; its topics and dead letters stay')
    .argument('<NAME>')
    .option('--yes', 'do not wait after a warning')
    .option('--json', 'print JSON');
  addConnection(remove).action(async (name: string, options: QueueCommandOptions) => {
    const { deleteQueue } = await import('./commands/queue.ts');
    await deleteQueue(name, options, context);
  });
}

function addReset(queue: Command, context: CommandContext): void {
  const reset = queue
    .command('reset')
    .description('say where a queue goes on; earlier records count as finished, later ones as new')
    .argument('<NAME>')
    .requiredOption('--to <WHERE>', START_POSITION_FORMS, startPosition)
    .option(
      '--topic <T[:PARTITIONS]>',
      'only this, as mail or mail:0,2; may be repeated',
      addPartitions,
    )
    .option('--dry-run', 'only show what would change')
    .option('--json', 'print JSON');
  addConnection(reset).action(async (name: string, options: QueueResetOptions) => {
    const { resetQueue } = await import('./commands/queue.ts');
    await resetQueue(name, options, context);
  });
}

function addCreate(queue: Command, context: CommandContext): void {
  const create = queue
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
    .option('--json', 'print JSON')
    .addHelpText('after', CREATE_HELP);
  addConnection(create).action(async (name: string, options: QueueCreateOptions) => {
    const { createQueue } = await import('./commands/queue.ts');
    await createQueue(name, options, context);
  });
}
