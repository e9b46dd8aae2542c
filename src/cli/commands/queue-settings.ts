import { type Command, InvalidArgumentError, Option } from 'commander';
import type { Warning } from '../../base/model/client-warnings.ts';
import { printable } from '../../base/model/printable.ts';
import type { QueueChanges, QueueRate, QueueSettings } from '../../client/main.ts';
import { planQueueChange } from '../../tools/operations/queue-plan.ts';
import { addAdminAction, addAdminOptions } from '../arguments/declare.ts';
import {
  addHeaderValue,
  addItem,
  addKeyValue,
  duration,
  durationOrZero,
  someText,
  startPosition,
  wholeNumber,
} from '../arguments/option-values.ts';
import { clientPosition } from '../arguments/start-position.ts';
import { withAdmin } from '../cluster/with-admin.ts';
import type { CommandContext } from '../command-context.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { formatColumns } from '../output/columns.ts';
import { warnOfImpact } from '../warnings/warn-of-impact.ts';
import {
  backoffText,
  durationText,
  explainUnknown,
  prioritiesText,
  rateText,
  settingsText,
} from './queue-text.ts';

const HEAD = [
  'QUEUE',
  'TOPICS',
  'ATTEMPTS',
  'BACK-OFF',
  'LOCK',
  'DEAD-LETTERS',
  'HOLDS-RETENTION',
  'PAUSED',
  'RATE',
  'CONCURRENCY',
  'PRIORITIES',
];

const LOSES_FILTER: Warning = 'loses its filter, which this call omits';

const CREATE_HELP = `
A queue that exists gets these settings. It keeps all others, its other topics, its pause, and what "varve queue alter" has set. "varve queue alter --unset" removes a setting.

Examples:
  varve queue create mailers --topic mail --attempts 3 --backoff 10s
  varve queue create greeters --topic mail --header kind=welcome --key 'eu.*' --order key`;

const UNSETTABLE = [
  'attempts',
  'backoff',
  'lockMs',
  'deadLetters',
  'holdRetention',
  'order',
  'filter',
  'rate',
  'concurrency',
  'perKey',
  'priorities',
];

const ALTER_HELP = `
What this command sets holds against "create" until --unset names it. --unset takes ${UNSETTABLE.join(', ')} or priorities.TOPIC. --key and --header replace the whole filter, and the --per-key options all limits per key.

Examples:
  varve queue alter mailers --rate 100/1s --concurrency 20 --priority urgent=2
  varve queue alter mailers --per-key-concurrency 3 --per-key-rate 1000/1d,burst=50
  varve queue alter mailers --unset rate`;

/** The commands that make, change and list queues. */
export function addQueueSettings(noun: Command, context: CommandContext): void {
  const create = noun
    .command('create')
    .description('make a queue, or change its settings')
    .argument('<NAME>')
    .requiredOption('--topic <TOPIC>', 'its records are the jobs; may be repeated', addItem);
  const creating = addSettings(create, true)
    .option('--hold-retention', 'make retention wait for unfinished jobs (default)')
    .option('--no-hold-retention', 'let retention delete jobs that are not finished')
    .option('--force', 'narrow the filter even to an earlier one of this queue')
    .addHelpText('after', CREATE_HELP);
  addAdminOptions(creating).action(async (name, options) => {
    const { topic: topics, from, holdRetention, force = false } = options;
    const spec = {
      ...settingsIn(options),
      topics,
      ...(from !== undefined && { from: clientPosition(from, context.env.clock.wallMs()) }),
      force,
      ...defined({ holdRetention }),
    };
    const onWarning = (text: string): void => context.errors.tell(`warning: ${printable(text)}\n`);
    await withAdmin(context, options, async (admin, call) => {
      if (spec.filter === undefined) {
        const warnings: string[] = [];
        const note = (text: string): void => void warnings.push(text);
        await admin.createQueue(name, spec, { ...call, validateOnly: true, onWarning: note });
        if (warnings.some((text) => text.includes(LOSES_FILTER)))
          throw new CommandError(
            ExitCode.refused,
            `queue ${name} would lose its filter, as it once had none; repeat its --key and --header, or use "varve queue alter ${name}", where --unset filter removes it`,
          );
      }
      return resultOf(await admin.createQueue(name, spec, { ...call, onWarning }), 'is ready');
    });
  });

  const alter = noun
    .command('alter')
    .description('change only the named settings of a queue')
    .argument('<NAME>')
    .option('--add-topic <TOPIC>', 'read it, too; may be repeated', addItem)
    .option('--remove-topic <TOPIC>', 'read it no more; may be repeated', addItem)
    .option('--drop-jobs', 'remove a topic in spite of its unfinished jobs');
  const altering = addSettings(alter, false)
    .option('--hold-retention', 'make retention wait for unfinished jobs')
    .option('--no-hold-retention', 'let retention delete jobs that are not finished')
    .option(
      '--unset <SETTING>',
      'give it its default, which lifts a limit; may be repeated',
      addUnset,
    )
    .option('--dry-run', 'only show what would change')
    .option('--yes', 'confirm a loss, and do not ask after a warning')
    .addHelpText('after', ALTER_HELP);
  addAdminOptions(altering).action(async (name, options) => {
    const {
      addTopic,
      removeTopic,
      dropJobs,
      holdRetention,
      from,
      unset = [],
      dryRun = false,
    } = options;
    const changes = withUnset(unset, {
      ...settingsIn(options),
      ...defined({ addTopics: addTopic, removeTopics: removeTopic, dropJobs, holdRetention }),
      ...(from !== undefined && { from: clientPosition(from, context.env.clock.wallMs()) }),
    });
    if (Object.keys(changes).length === 0)
      throw new CommandError(ExitCode.usage, 'name a change (see: varve queue alter --help)');
    await withAdmin(context, options, async (admin, call) => {
      const { after, impacts, run } = await planQueueChange(admin, name, changes, call);
      const warned = await warnOfImpact(impacts, options, context);
      const { json, text } = dryRun
        ? resultOf(after, 'would be changed')
        : resultOf(await run(), 'is changed');
      return { json: { ...json, ...warned }, text };
    }).catch(explainUnknown(name));
  });

  for (const [verb, paused, description] of [
    ['pause', true, 'hand out no more jobs; workers finish those that they have'],
    ['resume', false, 'end the pause of a queue'],
  ] as const)
    addAdminOptions(noun.command(verb).description(description).argument('<NAME>')).action(
      (name, options) =>
        withAdmin(context, options, async (admin, call) => {
          await admin.alterQueue(name, { paused }, call);
          return { json: { name, paused }, text: `${verb}d ${name}\n` };
        }).catch(explainUnknown(name)),
    );

  const list = noun.command('list').description('list all queues');
  addAdminAction(list, context, async (admin, call) => {
    const queues = await admin.listQueues(call);
    const rows = queues.map((each) => [
      each.name,
      each.topics.join(','),
      each.attempts,
      backoffText(each),
      durationText(each.lockMs),
      each.deadLetters,
      each.holdRetention ? 'yes' : 'no',
      each.paused ? 'yes' : 'no',
      rateText(each),
      each.concurrency ?? '-',
      prioritiesText(each),
    ]);
    return { json: queues, text: formatColumns(HEAD, rows) };
  });
}

const resultOf = (queue: QueueSettings, state: string) => ({
  json: queue,
  text: `queue ${queue.name} ${state}${queue.paused ? ', and paused' : ''} (${settingsText(queue)})\n`,
});

function addSettings<Options extends Record<string, unknown>>(
  command: Command<[string], Options>,
  tellsDefaults: boolean,
) {
  const or = (value: string): string => (tellsDefaults ? ` (default: ${value})` : '');
  return command
    .option('--from <WHERE>', 'where it begins in new topics (default: earliest)', startPosition)
    .addOption(
      new Option('--order <ORDER>', 'key keeps the order of each key').choices(['key', 'none']),
    )
    .option('--key <PATTERN>', 'only such keys, * is any text; may be repeated', addItem)
    .option('--header <NAME=VALUE>', 'only records with it; may be repeated', addHeaderValue)
    .option('--attempts <N>', `how often a job is tried${or('5')}`, wholeNumber(1))
    .option('--backoff <T>', `wait before the first retry; doubles${or('1s')}`, durationOrZero)
    .option('--max-backoff <T>', `longest wait before a retry${or('10m')}`, durationOrZero)
    .option('--lock <T>', `how long a worker may be silent${or('30s')}`, duration)
    .option('--dead-letters <TOPIC>', `where they go${or('NAME.dead-letters')}`, someText)
    .option(
      '--rate <N[/T]>',
      'most jobs that begin, as 100 (a second), 500/1m or 500/1m,burst=20',
      rate,
    )
    .option('--concurrency <N>', 'most jobs that run at a time in all workers', wholeNumber(1))
    .option('--per-key', 'keys take turns; the next two options imply it')
    .option('--per-key-rate <N[/T]>', 'like --rate, for each key', rate)
    .option('--per-key-concurrency <N>', 'like --concurrency, for each key', wholeNumber(1))
    .option(
      '--priority <TOPIC=N>',
      'from 0 to 100, higher goes first; may be repeated',
      addPriority,
    );
}

type SettingOptions = ReturnType<ReturnType<typeof addSettings<Record<never, never>>>['opts']>;

/** The settings that the options name. */
function settingsIn(options: SettingOptions) {
  const { order, key, header: headers, attempts, deadLetters, rate, concurrency } = options;
  const backoff = defined({ firstMs: options.backoff, maxMs: options.maxBackoff });
  const perKey = defined({ rate: options.perKeyRate, concurrency: options.perKeyConcurrency });
  return defined({
    ...{ order, attempts, deadLetters, rate, concurrency },
    filter: (key ?? headers) && defined({ key, headers }),
    backoff: Object.keys(backoff).length === 0 ? undefined : backoff,
    lockMs: options.lock,
    perKey: options.perKey || Object.keys(perKey).length > 0 ? perKey : undefined,
    priorities: options.priority,
  });
}

const defined = <T extends object>(values: T) =>
  Object.fromEntries(Object.entries(values).filter(([, value]) => value !== undefined)) as {
    [name in keyof T]?: Exclude<T[name], undefined>;
  };

function withUnset(names: readonly string[], changes: QueueChanges): QueueChanges {
  const topics = names.flatMap((name) => /^priorities\.(.+)/.exec(name)?.[1] ?? []);
  const both =
    names.find((name) => Object.hasOwn(changes, name)) ??
    topics.find((topic) => Object.hasOwn(changes.priorities ?? {}, topic));
  if (both !== undefined) throw new CommandError(ExitCode.usage, `${both} is both set and unset`);
  const nulls = (keys: readonly string[]) => Object.fromEntries(keys.map((key) => [key, null]));
  return {
    ...changes,
    ...(topics.length > 0 && { priorities: { ...changes.priorities, ...nulls(topics) } }),
    ...nulls(names.filter((name) => UNSETTABLE.includes(name))),
  };
}

function addUnset(text: string, before: readonly string[] | undefined): readonly string[] {
  if (UNSETTABLE.includes(text) || /^priorities\../.test(text)) return addItem(text, before);
  throw new InvalidArgumentError(`it must be ${UNSETTABLE.join(', ')} or priorities.TOPIC`);
}

function rate(text: string): QueueRate {
  const [, jobs, per = '1s', burst] = /^(\d+)(?:\/([^,]+))?(?:,burst=(\d+))?$/.exec(text) ?? [];
  if (jobs === undefined)
    throw new InvalidArgumentError(
      'it must be a rate such as 100 or 500/1m, or with a burst 500/1m,burst=20',
    );
  return {
    jobs: wholeNumber(1)(jobs),
    perMs: duration(/^\d/.test(per) ? per : `1${per}`),
    ...(burst && { burst: wholeNumber(1)(burst) }),
  };
}

type Priorities = Readonly<Record<string, number>>;

function addPriority(text: string, before: Priorities | undefined): Priorities {
  const [topic, priority] = Object.entries(addKeyValue(text, undefined))[0]!;
  return { ...before, [topic]: wholeNumber(0, 100)(priority) };
}
