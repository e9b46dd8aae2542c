import type { Command } from 'commander';
import { nameList } from '../../../base/model/name-list.ts';
import { utcText } from '../../../base/model/quantities.ts';
import { VarveError } from '../../../client/errors.ts';
import type { Admin } from '../../../client/main.ts';
import { addAdminAction } from '../../arguments/declare.ts';
import { offsetsOf } from '../../cluster/topic-offsets.ts';
import type { CommandResult } from '../../cluster/with-admin.ts';
import type { CommandContext } from '../../command-context.ts';
import { formatColumns } from '../../output/columns.ts';

/** A broker that hangs must not hold up the list. */
const COUNT_TIMEOUT_MS = 3_000;

export function addList(noun: Command, context: CommandContext): void {
  const list = noun
    .command('list')
    .description('list all topics')
    .option('--deleted', 'list those that can be undeleted');
  addAdminAction(list, context, async (admin, { signal }, options) => {
    const { errors } = context;
    if (options.deleted) return await listDeleted(admin, signal);
    const topics = await admin.listTopics({ signal });
    const counts = await countRecords(admin, topics, signal);
    const rows = topics.map(({ name, topicId, partitionCount }) => ({
      name,
      topicId,
      partitionCount,
      recordCount: counts.get(name) ?? null,
    }));
    const uncounted = topics.map(({ name }) => name).filter((name) => !counts.has(name));
    if (uncounted.length > 0)
      errors.tell(
        `warning: a leader does not answer, so these are not counted: ${nameList(uncounted)}\n`,
      );
    const cells = rows.map(({ name, partitionCount, recordCount, topicId }) => [
      name,
      partitionCount,
      recordCount ?? '-',
      topicId,
    ]);
    return { json: rows, text: formatColumns(['NAME', 'PARTITIONS', 'RECORDS', 'ID'], cells) };
  });
}

async function listDeleted(admin: Admin, signal: AbortSignal): Promise<CommandResult> {
  const topics = await admin.listDeletedTopics({ signal });
  const cells = topics.map(({ name, partitionCount, deletedAtMs, purgeAtMs, topicId }) => [
    name,
    partitionCount,
    utcText(deletedAtMs),
    utcText(purgeAtMs),
    topicId,
  ]);
  return {
    json: topics,
    text: formatColumns(['NAME', 'PARTITIONS', 'DELETED', 'KEPT-UNTIL', 'ID'], cells),
  };
}

/** The record count of each topic whose leaders have all answered. */
async function countRecords(
  admin: Admin,
  topics: readonly { readonly name: string; readonly partitionCount: number }[],
  signal: AbortSignal,
): Promise<ReadonlyMap<string, number>> {
  const partitions = topics.flatMap(({ name: topic, partitionCount }) =>
    Array.from({ length: partitionCount }, (_, partition) => ({ topic, partition })),
  );
  const counts = new Map<string, number>();
  const options = { signal, timeoutMs: COUNT_TIMEOUT_MS };
  try {
    const offsets = await offsetsOf(admin, partitions, options);
    const unknown = new Set(offsets.flatMap(({ topic, error }) => (error ? [topic] : [])));
    // A copied event store begins with a billion empty offsets, which its leaders do not count.
    const wide = offsets.filter(({ earliest, latest }) => earliest === 0 && latest >= 1e9);
    const asked = wide.map(({ topic, partition }) => ({
      topic,
      partition,
      at: 'latest' as const,
      countFrom: 0,
    }));
    const counted = (await admin.listOffsets(asked, options)).map(({ recordCount }) => recordCount);
    const ofWide = new Map(wide.map((each, at) => [each, counted[at]]));
    for (const each of offsets) {
      const count = ofWide.get(each) ?? each.latest - each.earliest;
      if (!unknown.has(each.topic)) counts.set(each.topic, (counts.get(each.topic) ?? 0) + count);
    }
  } catch (error) {
    if (signal.aborted || !VarveError.is(error)) throw error;
  }
  return counts;
}
