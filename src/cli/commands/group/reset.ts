import { type Command, Option } from 'commander';
import { fileText, garbledLine, SAVE_AS_UTF8 } from '../../../base/config/file-text.ts';
import type { TopicPartition } from '../../../base/model/ids.ts';
import { printable } from '../../../base/model/printable.ts';
import { outcomesOf } from '../../../client/admin/failed-items.ts';
import { VarveError } from '../../../client/errors.ts';
import type { Admin, OffsetReset } from '../../../client/main.ts';
import { addAdminOptions } from '../../arguments/declare.ts';
import {
  addPartitions,
  type PartitionChoice,
  someText,
  startPosition,
} from '../../arguments/option-values.ts';
import {
  clientPosition,
  START_POSITION_FORMS,
  type StartPosition,
} from '../../arguments/start-position.ts';
import { withAdmin } from '../../cluster/with-admin.ts';
import type { CommandContext } from '../../command-context.ts';
import { CommandError, ExitCode } from '../../exit-code.ts';
import { formatColumns } from '../../output/columns.ts';
import { successes } from '../../output/outcomes.ts';

const RESET_HELP = `
Stop the members of the group first. Without --topic it is all topics that the group has read.

Examples:
  varve group reset billing --to earliest --dry-run
  varve group reset billing --topic orders:0,2 --to -1h
  varve group describe billing --json > before.json
  varve group reset billing --from-file before.json`;

export function addReset(noun: Command, context: CommandContext): void {
  const reset = noun
    .command('reset')
    .description('say where a group without members goes on')
    .argument('<GROUP>')
    .option(
      '--topic <T[:PARTITIONS]>',
      'only this, as orders or orders:0,2; may be repeated',
      addPartitions,
    )
    .option('--to <WHERE>', START_POSITION_FORMS, startPosition)
    .addOption(
      new Option('--from-file <FILE>', 'as the group was when describe --json printed this')
        .argParser(someText)
        .conflicts(['to', 'topic']),
    )
    .option('--dry-run', 'only show what would change')
    .addHelpText('after', RESET_HELP);
  addAdminOptions(reset).action(async (groupId, options) => {
    const { dryRun = false, fromFile } = options;
    const stored = fromFile === undefined ? undefined : await readOffsets(fromFile, context);
    if (stored === undefined && options.to === undefined) {
      const message = `give --to with ${START_POSITION_FORMS}, or --from-file`;
      throw new CommandError(ExitCode.usage, message);
    }
    await withAdmin(context, options, async (admin, { signal }) => {
      const resets =
        stored === undefined
          ? await chosen(admin, groupId, options.topic, options.to!, context)
          : await asStored(admin, groupId, stored, signal);
      const outcomes = await outcomesOf(
        admin.resetGroupOffsets(groupId, resets, {
          signal,
          validateOnly: dryRun,
        }),
      );
      const done = successes(outcomes).map(({ topic, partition, offset, previousOffset }) => ({
        topic,
        partition,
        offset,
        previousOffset: previousOffset < 0 ? null : previousOffset,
      }));
      const rows = done.map((each) => [
        each.topic,
        each.partition,
        each.offset,
        each.previousOffset ?? '-',
      ]);
      const table = formatColumns(['TOPIC', 'PARTITION', 'OFFSET', 'BEFORE'], rows);
      const text = `${printable(groupId)} ${dryRun ? 'would go' : 'goes'} on at these offsets\n${table}`;
      return { json: done, text: done.length > 0 ? text : '', outcomes };
    });
  });
}

async function chosen(
  admin: Admin,
  groupId: string,
  choices: readonly PartitionChoice[] | undefined,
  to: StartPosition,
  { env, signal }: CommandContext,
): Promise<OffsetReset[]> {
  const position = clientPosition(to, env.clock.wallMs());
  const topics = choices ?? (await admin.describeGroup(groupId, { signal })).partitions;
  if (topics.length === 0) {
    const message = `group ${JSON.stringify(groupId)} has read nothing yet; say with --topic what it is to read`;
    throw new CommandError(ExitCode.refused, message);
  }
  if (choices !== undefined) return choices.map((each) => ({ ...each, to: position }));
  // Includes partitions that the group has not read yet.
  const names = new Set(topics.map(({ topic }) => topic));
  return [...names].map((topic) => ({ topic, to: position }));
}

/** A partition of the file. */
interface Stored extends TopicPartition {
  readonly topicId: unknown;
  readonly offset: number | null;
  readonly metadata: string;
}

/** A partition that had no offset was to be read from its first record. */
async function asStored(
  admin: Admin,
  groupId: string,
  stored: readonly Stored[],
  signal: AbortSignal,
): Promise<OffsetReset[]> {
  const ids = new Map(stored.map(({ topic, topicId }) => [topic, topicId]));
  const topics = ids.size === 0 ? [] : await admin.describeTopics([...ids.keys()], { signal });
  for (const { name, topicId, restore, error } of topics) {
    const id = ids.get(name);
    if (error !== undefined || typeof id !== 'string' || id === topicId) continue;
    if (restore?.origins.some((origin) => origin.topicId === id)) continue;
    const message = `the file has the offsets of another topic named ${name}, so they mean other records here; choose a place with --to`;
    throw new CommandError(ExitCode.refused, message);
  }
  const now = await admin.describeGroup(groupId, { signal }).catch((error: unknown) => {
    if (!VarveError.is(error) || error.code !== 'GROUP_ID_NOT_FOUND') throw error;
  });
  const moved = now?.partitions.filter(({ topic, offset }) => ids.has(topic) && offset >= 0) ?? [];
  // Of two resets of a partition the later one counts.
  return [
    ...moved.map(({ topic, partition }) => ({ topic, partition, to: 'earliest' as const })),
    ...stored.flatMap(({ topic, partition, offset, metadata }) =>
      offset === null ? [] : { topic, partition, to: { offset }, metadata },
    ),
  ];
}

/** The offsets in what `varve group describe --json` has printed. */
async function readOffsets(path: string, { env }: CommandContext): Promise<Stored[]> {
  const text = fileText(await env.files.readFile(path));
  const garbled = garbledLine(path, text);
  if (garbled !== undefined) throw new CommandError(ExitCode.usage, `${garbled}: ${SAVE_AS_UTF8}`);
  try {
    const printed = JSON.parse(text);
    if (!Array.isArray(printed?.partitions)) throw new Error('it has no partitions');
    return (printed.partitions as Printed[]).map((each) => {
      const { topic, topicId, partition, offset, metadata = '' } = each;
      if (
        typeof topic !== 'string' ||
        !isIndex(partition) ||
        !(offset === null || isIndex(offset))
      ) {
        throw new Error('a partition lacks its topic, index or offset');
      }
      return { topic, topicId, partition, offset, metadata: String(metadata) };
    });
  } catch (cause) {
    const message = `${path} is not what \`varve group describe GROUP --json\` prints: ${(cause as Error).message}`;
    throw new CommandError(ExitCode.usage, message, { cause });
  }
}

/** A partition entry of that JSON, not validated yet. */
type Printed = Readonly<Record<keyof Stored, unknown>>;

const isIndex = (value: unknown): value is number =>
  Number.isSafeInteger(value) && Number(value) >= 0;
