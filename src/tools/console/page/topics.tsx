import type { VNode } from 'preact';
import { sizeText, spanText } from '../../../base/model/quantities.ts';
import type { ConfigEntry } from '../../../client/api/admin-configs.ts';
import type { DeletedTopicListing } from '../../../client/api/admin-topics.ts';
import type { PartitionRow, Retention, TopicRow, TopicView } from '../api.ts';
import { ActionButton, ActionMenu, menuColumn } from './actions.tsx';
import { Chart } from './chart.tsx';
import {
  healthColumn,
  partitionColumns,
  partitionMenu,
  usageColumns,
  usageStats,
} from './columns.tsx';
import {
  Badge,
  Card,
  Health,
  Missing,
  Stats,
  Tabs,
  Title,
  TopicLink,
  Warnings,
} from './components.tsx';
import { Show, useCall } from './data.tsx';
import { count, rate, size, timeInSeconds, UNKNOWN } from './format.ts';
import {
  createTopic,
  deletedTopicActions,
  direct,
  editSetting,
  produce,
  topicActions,
} from './forms.tsx';
import { GroupList } from './groups.tsx';
import { Messages } from './messages.tsx';
import type { Params } from './route.ts';
import { Schedules } from './schedules.tsx';
import { SettingList } from './settings.tsx';
import { type Column, FilteredTable, numbers, Table, wide } from './table.tsx';

function Kept({ ms, bytes, isCompacted }: Retention): VNode {
  const limits = [
    ms !== null && spanText(ms),
    bytes !== null && `${sizeText(bytes)} a partition`,
  ].filter(Boolean);
  return (
    <>
      {isCompacted && <Badge>compacted</Badge>} {limits.join(', ') || (!isCompacted && 'for ever')}
    </>
  );
}

const topicColumns: readonly Column<TopicRow>[] = [
  {
    name: 'Name',
    kind: 'name',
    value: (row) => row.name,
    cell: ({ name, isInternal }) => (
      <>
        <TopicLink name={name} /> {isInternal && <Badge>internal</Badge>}
      </>
    ),
  },
  healthColumn,
  wide(numbers('Partitions', (row) => row.partitionCount)),
  wide(numbers('Replicas', (row) => row.replicationFactor)),
  wide({
    name: 'Retention',
    value: ({ retention }) => retention && (retention.ms ?? Number.MAX_SAFE_INTEGER),
    cell: ({ retention }) => (retention === null ? UNKNOWN : <Kept {...retention} />),
  }),
  ...usageColumns,
];

export function TopicsPage(): VNode {
  const loaded = useCall('topics', {});
  return (
    <>
      <Title text="Topics">
        <ActionButton action={createTopic} />
      </Title>
      <Show loaded={loaded}>
        {(topics) => (
          <>
            <Missing count={topics.reduce((sum, { missing }) => sum + missing, 0)} />
            <FilteredTable
              title="Topics that you may see"
              rows={topics.toSorted((a, b) => Number(a.isInternal) - Number(b.isInternal))}
              columns={topicColumns}
              id={(row) => row.name}
              empty="The cluster has no topics that you may see."
            />
          </>
        )}
      </Show>
      <DeletedTopics />
    </>
  );
}

const deletedColumns: readonly Column<DeletedTopicListing>[] = [
  { name: 'Name', kind: 'name', value: (row) => row.name },
  wide(numbers('Partitions', (row) => row.partitionCount)),
  {
    name: 'Deleted',
    value: (row) => row.deletedAtMs,
    cell: (row) => timeInSeconds(row.deletedAtMs),
  },
  wide({
    name: 'Kept until',
    value: (row) => row.purgeAtMs,
    cell: (row) => timeInSeconds(row.purgeAtMs),
  }),
  menuColumn((row) => `the deleted topic ${row.name}`, deletedTopicActions),
];

function DeletedTopics(): VNode | null {
  const { data } = useCall('deletedTopics', {});
  if (data === undefined || data.length === 0) return null;
  return (
    <Card title="Deleted topics">
      <Table rows={data.toReversed()} columns={deletedColumns} id={(row) => row.topicId} empty="" />
    </Card>
  );
}

const TABS = {
  '': 'Messages',
  scheduled: 'Scheduled',
  partitions: 'Partitions',
  groups: 'Groups',
  settings: 'Settings',
};

const holdText = (queue: string): string =>
  `Retention waits for the unfinished jobs of queue ${queue}. The setting retention.ignored.queues lifts that.`;

function tieredStats(topic: TopicView, remoteBytes: number): Record<string, string> {
  const { Size: local, ...rest } = usageStats(topic);
  return { ...rest, 'On disk': local!, 'In the bucket': size(remoteBytes) };
}

export function TopicPage({ name, params }: { name: string; params: Params }): VNode {
  const loaded = useCall('topic', { topic: name });
  const { data, error } = loaded;
  const { tab = '' } = params;
  return (
    <>
      <Title above="Topics" text={name} badge={data && !error && <Health {...data} />}>
        {data && !data.isInternal && <ActionButton action={produce(name)} />}
        {data && <ActionMenu of="the topic" actions={topicActions(data)} />}
      </Title>
      <Show loaded={loaded}>
        {(topic) => (
          <>
            <Missing count={topic.missing} />
            <Warnings of={topic.tiers?.problems.map((text) => `Tiered storage, ${text}`) ?? []} />
            <Stats
              of={{
                ...(topic.tiers ? tieredStats(topic, topic.tiers.remoteBytes) : usageStats(topic)),
                Partitions: count(topic.partitionCount),
                Replicas: count(topic.replicationFactor),
              }}
            />
            <Tabs page="topic" name={name} tabs={TABS} current={tab} />
            {tab === '' && <Messages topic={topic} params={params} />}
            {tab === 'scheduled' && <Schedules key={name} topic={name} />}
            {tab === 'partitions' && <Partitions {...topic} />}
            {tab === 'groups' && <GroupList topic={name} />}
            {tab === 'settings' && <Warnings of={topic.heldBy.map(holdText)} />}
            {tab === 'settings' && <Settings topic={name} />}
          </>
        )}
      </Show>
    </>
  );
}

const columns: readonly Column<PartitionRow>[] = [
  ...partitionColumns,
  wide(numbers('First offset', (row) => row.startOffset)),
  wide(numbers('Next offset', (row) => row.endOffset)),
  ...usageColumns,
  partitionMenu,
];

const Partitions = ({ rates, partitions }: TopicView): VNode => (
  <>
    <Chart title="Incoming messages" series={rates} format={rate} />
    <Card title="Partitions">
      <Table rows={partitions} columns={columns} id={(row) => row.partition} />
    </Card>
  </>
);

function Settings({ topic }: { topic: string }): VNode {
  const loaded = useCall('topicSettings', { topic });
  const menu = menuColumn<ConfigEntry>(
    (row) => row.name,
    ({ name, value, source }) => [
      editSetting(topic, name, value),
      source === 'topic' && direct('Reset to default', 'setTopicSetting', { topic, name }),
    ],
  );
  return <SettingList loaded={loaded} menu={menu} />;
}
