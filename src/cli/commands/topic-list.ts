import { type Client, VarveError } from '../../client/main.ts';
import { nameList } from '../../model/name-list.ts';
import { utcText } from '../../model/quantities.ts';
import { formatColumns } from '../columns.ts';
import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';
import { offsetsOf } from '../topic-offsets.ts';

export interface TopicListOptions extends ConnectionOptions {
  readonly deleted?: boolean;
  readonly json?: boolean;
}

/** A broker that hangs must not hold up the list. */
const COUNT_TIMEOUT_MS = 3_000;

export async function listTopics(
  options: TopicListOptions,
  context: CommandContext,
): Promise<void> {
  const { output, errors, signal } = context;
  await withClient(context, options, async (client) => {
    if (options.deleted) return await listDeleted(client, options, context);
    const topics = await client.admin().listTopics({ signal });
    const counts = await countRecords(client, topics, signal);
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
    if (options.json) {
      await output.writeJson(rows);
      return;
    }
    const cells = rows.map(({ name, partitionCount, recordCount, topicId }) => [
      name,
      partitionCount,
      recordCount ?? '-',
      topicId,
    ]);
    await output.write(formatColumns(['NAME', 'PARTITIONS', 'RECORDS', 'ID'], cells));
  });
}

async function listDeleted(
  client: Client,
  { json }: TopicListOptions,
  { output, signal }: CommandContext,
): Promise<void> {
  const topics = await client.admin().listDeletedTopics({ signal });
  if (json) return await output.writeJson(topics);
  const cells = topics.map(({ name, partitionCount, deletedAtMs, purgeAtMs, topicId }) => [
    name,
    partitionCount,
    utcText(deletedAtMs),
    utcText(purgeAtMs),
    topicId,
  ]);
  await output.write(formatColumns(['NAME', 'PARTITIONS', 'DELETED', 'KEPT-UNTIL', 'ID'], cells));
}

/** The record count of each topic whose leaders have all answered. */
async function countRecords(
  client: Client,
  topics: readonly { readonly name: string; readonly partitionCount: number }[],
  signal: AbortSignal,
): Promise<ReadonlyMap<string, number>> {
  const partitions = topics.flatMap(({ name: topic, partitionCount }) =>
    Array.from({ length: partitionCount }, (_, partition) => ({ topic, partition })),
  );
  const counts = new Map<string, number>();
  const options = { signal, timeoutMs: COUNT_TIMEOUT_MS };
  try {
    const offsets = await offsetsOf(client.admin(), partitions, options);
    const unknown = new Set(offsets.flatMap(({ topic, error }) => (error ? [topic] : [])));
    for (const { topic, earliest, latest } of offsets) {
      if (!unknown.has(topic)) counts.set(topic, (counts.get(topic) ?? 0) + latest - earliest);
    }
  } catch (error) {
    if (signal.aborted || !VarveError.is(error)) throw error;
  }
  return counts;
}
