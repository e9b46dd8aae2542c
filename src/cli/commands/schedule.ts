import { type Command, Option } from 'commander';
import { textField } from '../../base/codec/record-text.ts';
import { printable } from '../../base/model/printable.ts';
import { utcText } from '../../base/model/quantities.ts';
import type { Admin, CallOptions, ScheduleListing } from '../../client/main.ts';
import { findSchedule, noSchedule, ruleText } from '../../tools/operations/schedules.ts';
import { addAdminOptions, addNoun } from '../arguments/declare.ts';
import { addHeaderValue, duration, someText, wholeNumber } from '../arguments/option-values.ts';
import { withClient } from '../cluster/connection.ts';
import { printResult } from '../cluster/with-admin.ts';
import type { CommandContext } from '../command-context.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { formatColumns } from '../output/columns.ts';

const HEAD = ['ID', 'DUE', 'REPEATS', 'PARTITION', 'KEY', 'BYTES', 'VALUE'];
const SHOWN_CHARACTERS = 40;

const CREATE_HELP = `
The same ID replaces the record. With the same rule, its next tick stays as it is.
For a record that arrives only once, use \`varve produce TOPIC --delay 10m\`.

Examples:
  varve schedule create reports nightly --cron '30 2 * * *' --time-zone Europe/Berlin
  varve schedule create checks ping '{"url":"/health"}' --every 5m`;

export function addSchedule(program: Command, context: CommandContext): void {
  const noun = addNoun(program, 'schedule', 'repeat a record, and list and cancel scheduled ones');
  const call = { signal: context.signal };

  const create = noun
    .command('create')
    .description('send a record to a topic again and again, until it is cancelled')
    .argument('<TOPIC>')
    .argument('<ID>', 'names the schedule within its topic')
    .argument('[VALUE]', 'the value of each record (default: null)')
    .option('--cron <EXPRESSION>', 'minute, hour, day, month and weekday', someText)
    .option('--time-zone <ZONE>', 'of --cron, such as Europe/Berlin (default: UTC)', someText)
    .addOption(
      new Option('--every <DURATION>', 'the time between two records, such as 5m')
        .argParser(duration)
        .conflicts(['cron', 'timeZone']),
    )
    .addOption(
      new Option(
        '--missed <WHICH>',
        'which ticks a queue runs if several wait (default: all)',
      ).choices(['all', 'latest'] as const),
    )
    .option('--key <KEY>', 'the key of each record')
    .option('--header <NAME=VALUE>', 'a header of each record; repeatable', addHeaderValue)
    .option('--partition <N>', 'the partition (default: by the key)', wholeNumber(0))
    .addHelpText('after', CREATE_HELP);
  addAdminOptions(create).action(async (topic, id, value, options) => {
    const { cron, timeZone, every, missed, key = null, header = {}, partition } = options;
    if (cron === undefined && every === undefined)
      throw new CommandError(ExitCode.usage, 'give either --cron or --every');
    const timing = cron === undefined ? { everyMs: every! } : { cron, timeZone };
    const rule = { ...timing, missed };
    const headers = Object.entries(header).flatMap(([name, values]) =>
      values.map((each) => ({ key: name, value: each })),
    );
    await withClient(context, options, async (client) => {
      const record = { topic, id, key, value: value ?? null, headers, ...rule };
      await client
        .producer({ key: 'string', value: 'string' })
        .schedule(partition === undefined ? record : { ...record, partition }, call);
      const found = await lookUp(client.admin(), topic, id, call);
      const dueMs = found === 'unknown' ? null : (found?.dueMs ?? null);
      const next = dueMs === null ? '' : `; the next tick is at ${utcText(dueMs)}`;
      const text = `scheduled ${printable(id)} for ${topic}: ${ruleText(rule)}${next}\n`;
      await printResult(context, options, { json: { topic, id, repeat: rule, dueMs }, text });
    });
  });

  const list = noun
    .command('list')
    .description('list a page of the records that wait for a topic, the repeating ones first')
    .argument('<TOPIC>')
    .option('--limit <N>', 'the most records of the page (default: 100)', wholeNumber(1, 1_000))
    .option('--cursor <CURSOR>', 'go on behind the page that has printed this', someText)
    .option('--id <ID>', 'only the record with this id', someText);
  addAdminOptions(list).action((topic, options) =>
    withClient(context, options, async (client) => {
      const { limit, id } = options;
      const { schedules, cursor = null } = await client
        .admin()
        .listSchedules(topic, { ...call, limit, id, cursor: options.cursor });
      const json = { schedules: schedules.map(fieldsOf), cursor };
      await printResult(context, options, {
        json,
        text: formatColumns(HEAD, schedules.map(rowOf)),
      });
      if (cursor !== null && !options.json)
        context.errors.tell(`more may follow; go on with --cursor ${cursor}\n`);
    }),
  );

  const cancel = noun
    .command('cancel')
    .description('remove a record that waits or repeats; exits with 3 if there is none')
    .argument('<TOPIC>')
    .argument('<ID>');
  addAdminOptions(cancel).action((topic, id, options) =>
    withClient(context, options, async (client) => {
      const found = await lookUp(client.admin(), topic, id, call);
      if (found === undefined) throw new CommandError(ExitCode.notFound, noSchedule(topic, id));
      await client.producer().cancel({ topic, id }, call);
      const text = `cancelled ${printable(id)} for ${topic}${found === 'unknown' ? ', if it was waiting' : ''}\n`;
      await printResult(context, options, { json: { topic, id }, text });
    }),
  );
}

/** A user who may only write cannot look. */
const lookUp = (admin: Admin, topic: string, id: string, call: CallOptions) =>
  findSchedule(admin, topic, id, call).catch((error) => {
    if (error?.code === 'TOPIC_AUTHORIZATION_FAILED') return 'unknown' as const;
    throw error;
  });

const fieldsOf = ({ key, value, ...rest }: ScheduleListing): object => ({
  ...rest,
  ...textField('key', key),
  ...textField('value', value),
});

const rowOf = (each: ScheduleListing): (string | number)[] => [
  each.id,
  utcText(each.dueMs),
  each.repeat === null ? '-' : ruleText(each.repeat),
  each.partition,
  excerptOf(each.key),
  each.valueBytes,
  excerptOf(each.value),
];

function excerptOf(bytes: Uint8Array | null): string {
  const characters = [...(bytes === null ? '-' : Buffer.from(bytes).toString())];
  const more = characters.length > SHOWN_CHARACTERS ? '…' : '';
  return characters.slice(0, SHOWN_CHARACTERS).join('') + more;
}
