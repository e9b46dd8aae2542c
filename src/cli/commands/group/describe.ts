import type { Command } from 'commander';
import { eventText } from '../../../base/model/event-text.ts';
import { printable } from '../../../base/model/printable.ts';
import { describesAll } from '../../../client/admin/describes-all.ts';
import type { GroupDescription, GroupMember } from '../../../client/main.ts';
import { addAdminOptions } from '../../arguments/declare.ts';
import { withClient } from '../../cluster/connection.ts';
import type { CommandContext } from '../../command-context.ts';
import { formatColumns } from '../../output/columns.ts';
import { formatCount } from '../../output/progress.ts';
import { showOrWatch } from '../../output/watch.ts';
import { tellOpenTransactions } from '../../warnings/transaction-notice.ts';

const EVENTS_SHOWN = 15;

export function addDescribe(noun: Command, context: CommandContext): void {
  const describe = noun
    .command('describe')
    .description('show who reads which partition, how far behind it is, and the recent events')
    .argument('<GROUP>')
    .option('--watch', 'show it again every two seconds');
  addAdminOptions(describe).action((groupId, options) =>
    withClient(context, options, async (client) => {
      const { output, signal } = context;
      if (!(await describesAll(client.admin(), 'topic', { signal })))
        context.errors.tell('note: the lag leaves out topics that you may not describe\n');
      await showOrWatch(options, context, async () => {
        const group = await client.admin().describeGroup(groupId, { signal, withEvents: true });
        const topics = new Set(group.partitions.map(({ topic }) => topic));
        if (options.json) {
          const described =
            topics.size === 0 ? [] : await client.admin().describeTopics([...topics], { signal });
          const ids = new Map(described.map(({ name, topicId }) => [name, topicId]));
          await output.writeJson(groupJson(group, ids));
        } else await output.write(groupText(group));
        if (topics.size > 0)
          await tellOpenTransactions(client.admin(), context, ({ topic }) => topics.has(topic));
      });
    }),
  );
}

/** The sum over all partitions where it is known. */
const lagOf = ({ partitions }: GroupDescription): number =>
  partitions.reduce((sum, { lag }) => sum + Math.max(0, lag), 0);

/** Numbers that are not known are null. */
const groupJson = (group: GroupDescription, topicIds: ReadonlyMap<string, string>) => ({
  groupId: group.groupId,
  state: group.state,
  type: group.type,
  lag: lagOf(group),
  members: group.members.map(({ memberId, instanceId, clientId, host, partitions }) => ({
    memberId,
    instanceId,
    clientId,
    host,
    partitions: partitions.map(({ topic, partition }) => ({ topic, partition })),
  })),
  partitions: group.partitions.map((each) => ({
    topic: each.topic,
    topicId: topicIds.get(each.topic) || null,
    partition: each.partition,
    offset: orNull(each.offset),
    endOffset: orNull(each.endOffset),
    lag: orNull(each.lag),
    memberId: each.memberId === '' ? null : each.memberId,
    metadata: each.metadata,
    committedMs: orNull(each.committedMs),
  })),
  history: group.history ?? null,
});

const orNull = (value: number): number | null => (value < 0 ? null : value);

function groupText(group: GroupDescription): string {
  const { groupId, state, members, partitions } = group;
  const known = partitions.filter(({ lag }) => lag >= 0).length;
  const where =
    known === partitions.length ? '' : ` in ${known} of ${partitions.length} partitions`;
  const rows = partitions.map((each) => [
    each.topic,
    each.partition,
    orDash(each.offset),
    orDash(each.endOffset),
    orDash(each.lag),
    each.memberId || '-',
  ]);
  const head = ['TOPIC', 'PARTITION', 'OFFSET', 'END', 'LAG', 'MEMBER'];
  return [
    `${printable(groupId)}: ${state}, lag ${formatCount(lagOf(group))}${where}\n`,
    formatColumns(head, rows),
    members.length === 0
      ? 'no members\n'
      : formatColumns(['MEMBER', 'CLIENT', 'HOST', 'READS'], members.map(memberRow)),
    historyText(group),
  ].join('');
}

function historyText({ history }: GroupDescription): string {
  if (history === undefined) return '';
  const { events, sinceMs } = history;
  const since = `events since ${new Date(sinceMs).toISOString()}`;
  const head =
    events.length > EVENTS_SHOWN
      ? `the last ${EVENTS_SHOWN} of ${events.length} ${since} (--json has all):`
      : events.length === 0
        ? `no ${since}`
        : `${since}:`;
  const lines = [head, ...events.slice(-EVENTS_SHOWN).map(eventText)];
  return `\n${lines.map(printable).join('\n')}\n`;
}

const orDash = (value: number): number | string => (value < 0 ? '-' : value);

const memberRow = ({ memberId, clientId, host, partitions }: GroupMember): string[] => [
  memberId,
  clientId,
  host,
  choiceOf(partitions),
];

/** `orders:0,2 returns:1`: as `--topic` takes it. */
const choiceOf = (partitions: GroupMember['partitions']): string =>
  [...Map.groupBy(partitions, ({ topic }) => topic)]
    .map(([topic, some]) => `${topic}:${some.map(({ partition }) => partition).join(',')}`)
    .join(' ') || '-';
