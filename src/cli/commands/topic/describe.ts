import type { Command } from 'commander';
import { printable } from '../../../base/model/printable.ts';
import { sizeText } from '../../../base/model/quantities.ts';
import { showsCompression } from '../../../base/model/topic-compression.ts';
import { orNothing } from '../../../client/admin/briefly.ts';
import { findWaits, leaderText, type WaitOf } from '../../../client/health/waits.ts';
import type {
  Admin,
  ConfigEntry,
  TieredPartition,
  TopicDescription,
} from '../../../client/main.ts';
import { hasNoEffect } from '../../../core/log/inert-settings.ts';
import { addAdminAction } from '../../arguments/declare.ts';
import type { CommandContext } from '../../command-context.ts';
import { formatColumns } from '../../output/columns.ts';
import { successes } from '../../output/outcomes.ts';
import { tellIfStale } from '../../warnings/stale-notice.ts';

export function addDescribe(noun: Command, context: CommandContext): void {
  const describe = noun
    .command('describe')
    .description('show partitions and settings of topics')
    .argument('<NAME...>');
  // Shows partitions, and the settings that are not built in; all of them in JSON.
  addAdminAction(describe, context, async (admin, { signal }, names) => {
    const { errors } = context;
    const topics = await admin.describeTopics(names, { signal });
    await tellIfStale(admin, context);
    const found = successes(topics);
    const readable = await withReadableSettings(
      admin,
      found.map(({ name }) => name),
      signal,
    );
    if (readable.length < found.length)
      errors.tell(
        'note: this leaves out the settings of topics on which you lack the right DescribeConfigs\n',
      );
    // Settings of topics that went away in between are left out; the topics are still shown.
    const configs = successes(
      readable.length === 0 ? [] : await admin.describeConfigs(readable, { signal }),
    );
    const entriesOf = new Map(configs.map(({ name, entries }) => [name, entries]));
    const holds = await orNothing(admin.listRetentionHolds({ topics: readable, signal }));
    const holdsOf = Map.groupBy(holds ?? [], ({ topic }) => topic);
    const tiered = readable.filter((topic) =>
      entriesOf
        .get(topic)
        ?.some(({ name, value }) => name === 'remote.storage.enable' && value === 'true'),
    );
    const tiers =
      tiered.length === 0
        ? undefined
        : await orNothing(admin.describeTiers({ topics: tiered, signal }));
    for (const problem of tiers?.problems ?? []) errors.tell(`warning: ${printable(problem)}\n`);
    const sizesOf = Map.groupBy(tiers?.partitions ?? [], ({ topic }) => topic);
    const waitOf = await findWaits(admin, found, { signal });
    const described = found.map((topic) => ({
      topic,
      waitOf,
      entries: entriesOf.get(topic.name) ?? [],
      sizes: new Map(sizesOf.get(topic.name)?.map((each) => [each.partition, each])),
      heldBy: holdsOf.get(topic.name)?.map(({ queue }) => queue),
    }));
    return {
      json: described.map(topicJson),
      text: described.map(topicText).join('\n'),
      outcomes: topics,
    };
  });
}

/** To ask for the settings of the others would put a denial into the audit log. */
async function withReadableSettings(
  admin: Admin,
  topics: readonly string[],
  signal: AbortSignal,
): Promise<readonly string[]> {
  if ((await admin.describeCaller({ signal })).mode !== 'enforce') return topics;
  const readable: string[] = [];
  for (const topic of topics) {
    const request = { operation: 'DescribeConfigs', topic } as const;
    if ((await admin.explainAccess(request, { signal })).allowed) readable.push(topic);
  }
  return readable;
}

interface Described {
  readonly topic: TopicDescription;
  readonly waitOf: WaitOf;
  readonly entries: readonly ConfigEntry[];
  /** By partition; empty unless the topic is tiered. */
  readonly sizes: ReadonlyMap<number, TieredPartition>;
  /** The queues for whose jobs retention waits. */
  readonly heldBy: readonly string[] | undefined;
}

const topicJson = ({ topic, waitOf, entries, sizes, heldBy }: Described) => ({
  name: topic.name,
  topicId: topic.topicId,
  internal: topic.internal,
  restore: topic.restore,
  heldBy,
  partitions: topic.partitions.map(
    ({ partition, leaderId, leaderEpoch, replicaIds, isrIds, offlineIds }) => ({
      partition,
      leaderId,
      leaderEpoch,
      replicaIds,
      isrIds,
      offlineIds,
      ...waitOf(topic.name, partition),
      localBytes: sizes.get(partition)?.localBytes,
      remoteBytes: sizes.get(partition)?.remoteBytes,
    }),
  ),
  configs: entries.map(({ name, value, source }) => ({
    name,
    value,
    source,
    ...(hasNoEffect(name, value, showsCompression(entries)) ? { noEffect: true } : {}),
  })),
});

const sizeCells = (sizes: TieredPartition | undefined): string[] =>
  sizes === undefined ? ['-', '-'] : [sizes.localBytes, sizes.remoteBytes].map(sizeText);

function topicText({ topic, waitOf, entries, sizes, heldBy }: Described): string {
  const settings = entries
    .filter(({ source }) => source !== 'default')
    .map(({ name, value, source }) => [
      name,
      value,
      hasNoEffect(name, value, showsCompression(entries)) ? `${source} (no effect)` : source,
    ]);
  const partitions = topic.partitions.map(
    ({ partition, leaderId, leaderEpoch, replicaIds, isrIds, offlineIds }) => [
      partition,
      leaderText({ leaderId, ...waitOf(topic.name, partition) }),
      leaderEpoch,
      replicaIds.join(','),
      isrIds.join(','),
      offlineIds.join(','),
      ...(sizes.size === 0 ? [] : sizeCells(sizes.get(partition))),
    ],
  );
  return [
    `${topic.name} (${topic.topicId})\n`,
    topic.restore?.isRunning
      ? 'it is being restored from a backup or imported from Kafka, and serves no client yet\n'
      : '',
    heldBy
      ? `retention waits for the unfinished jobs of queue ${heldBy.join(', ')}; the setting retention.ignored.queues lifts that\n`
      : '',
    formatColumns(
      [
        'PARTITION',
        'LEADER',
        'EPOCH',
        'REPLICAS',
        'IN-SYNC',
        'OFFLINE',
        ...(sizes.size === 0 ? [] : ['LOCAL', 'REMOTE']),
      ],
      partitions,
    ),
    settings.length === 0 ? '' : formatColumns(['SETTING', 'VALUE', 'SOURCE'], settings),
  ].join('');
}
