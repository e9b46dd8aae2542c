import type { VNode } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import type { KeyBacklog, QueueDescription } from '../../../client/api/admin-queues.ts';
import { settingTexts } from '../../operations/queue-settings.ts';
import { deadOf, isHeldUp } from '../views/obstacles.ts';
import { ActionButton } from './actions.tsx';
import { topicColumn } from './columns.tsx';
import { Card, OffsetLink, Stats, Tabs, Title, TopicLink, Warnings } from './components.tsx';
import { refreshViews, Show, useCall } from './data.tsx';
import { DeadLetters } from './dead-letters.tsx';
import { age, atLeast, count, someOf, UNKNOWN } from './format.ts';
import { direct } from './forms.tsx';
import { Jobs, Workers } from './jobs.tsx';
import { Activity } from './queue-activity.tsx';
import { QueueSettings } from './queue-settings.tsx';
import { jobCount, QueueBadges } from './queues.tsx';
import type { Params } from './route.ts';
import { type Column, numbers, Table, wide } from './table.tsx';

const OBSTACLES_MAX = 5;
const TABS = {
  activity: 'Activity',
  waiting: 'Waiting',
  running: 'Running',
  retrying: 'Retrying',
  dead: 'Dead letters',
  workers: 'Workers',
  partitions: 'Partitions',
  settings: 'Settings',
};

export function QueuePage({ name, params }: { name: string; params: Params }): VNode {
  const loaded = useCall('queue', { queue: name });
  const { data } = loaded;
  const badge = data && <QueueBadges paused={data.paused} isHeldUp={isHeldUp(data)} />;
  const action = data?.paused
    ? direct('Resume', 'resumeQueue', { queue: name })
    : direct('Pause', 'pauseQueue', { queue: name });
  return (
    <>
      <Title above="Queues" text={name} badge={badge}>
        {data && <ActionButton kind={data.paused ? 'primary' : ''} action={action} />}
      </Title>
      <Show loaded={loaded}>{(queue) => <Queue queue={queue} chosen={params['tab'] ?? ''} />}</Show>
    </>
  );
}

function Queue({ queue, chosen }: { queue: QueueDescription; chosen: string }): VNode {
  const { name, waiting, blocked, running, retrying, dead, oldestMs } = queue;
  const workers = useCall('workers', { queue: name });
  // The page opens where the trouble is, and stays there while the counts change.
  const [first] = useState(
    retrying > 0 ? 'retrying' : dead > 0 ? 'dead' : waiting > 0 ? 'waiting' : 'activity',
  );
  const tab = Object.hasOwn(TABS, chosen) ? chosen : first;
  // Otherwise the counts would be older than the list that a tab has just loaded.
  useLayoutEffect(() => () => void refreshViews(), [tab]);
  const shown = (value: number | null): string => jobCount(value, isHeldUp(queue));
  const workerCount = workers.data?.rows.length ?? null;
  const texts = settingTexts(queue);
  return (
    <>
      <Warnings of={warningsOf(queue, workerCount)} />
      <Stats
        of={{
          Waiting: shown(waiting),
          ...(queue.order === 'key' && { 'Blocked by key': shown(blocked) }),
          Running: shown(running) + (queue.concurrency === null ? '' : ` of ${texts.concurrency}`),
          Retrying: shown(retrying),
          Dead: shown(deadOf(queue)),
          'Oldest job': oldestMs === null ? UNKNOWN : age(Date.now() - oldestMs),
          Workers: atLeast(count(workerCount), { missing: Number(workers.data?.hasMore) }),
          ...(queue.rate !== null && { 'Rate limit': texts.rate }),
          ...(queue.perKey && { 'Per key': texts.perKey }),
        }}
      />
      <Tabs page="queue" name={name} tabs={TABS} current={tab} />
      {tab === 'activity' && <Activity queue={name} />}
      {tab === 'waiting' && queue.backlogs && (
        <Card title="Largest backlogs">
          <Table
            rows={queue.backlogs}
            columns={backlogColumns}
            id={(row) => JSON.stringify([row.topic, row.partition, row.key])}
            empty="No key has a backlog."
          />
        </Card>
      )}
      {(tab === 'waiting' || tab === 'running' || tab === 'retrying') && (
        <Jobs key={tab} queue={queue} state={tab} />
      )}
      {tab === 'dead' && <DeadLetters {...queue} />}
      {tab === 'workers' && <Workers loaded={workers} />}
      {tab === 'partitions' && (
        <Card title="Partitions">
          <Table
            rows={queue.partitions}
            columns={partitionColumns}
            id={(row) => `${row.topic}-${row.partition}`}
            empty="No leader has answered."
          />
        </Card>
      )}
      {tab === 'settings' && <QueueSettings {...queue} />}
    </>
  );
}

const backlogColumns: readonly Column<KeyBacklog>[] = [
  { name: 'Key', kind: 'name', value: (row) => row.key ?? '(no key)' },
  wide({ name: 'Topic', value: (row) => row.topic, cell: (row) => <TopicLink name={row.topic} /> }),
  wide({ name: 'Partition', value: (row) => row.partition }),
  numbers('Waiting', (row) => row.waiting),
];

const partitionColumns: readonly Column<QueueDescription['partitions'][number]>[] = [
  topicColumn(),
  { name: 'Partition', value: (row) => row.partition },
  wide({
    ...numbers('Finished before', (row) => row.startOffset),
    cell: (row) => <OffsetLink {...row} offset={row.startOffset} />,
  }),
  numbers('Waiting', (row) => row.waiting),
  wide(numbers('Running', (row) => row.running)),
  wide(numbers('Retrying', (row) => row.retrying + row.dying)),
];

function warningsOf(queue: QueueDescription, workerCount: number | null): string[] {
  const { obstacles, deniedTopics, heldTopics, unheldTopics, paused } = queue;
  const more = obstacles.length - OBSTACLES_MAX;
  return [
    ...(paused ? ['The queue is paused. No job begins until somebody resumes it.'] : []),
    ...(workerCount === 0 && queue.waiting + queue.retrying > 0
      ? ['Jobs wait, and no worker is connected.']
      : []),
    ...deniedTopics.slice(0, OBSTACLES_MAX).map(({ message }) => message),
    ...obstacles.slice(0, OBSTACLES_MAX),
    ...(more > 0 ? [`There are ${count(more)} more obstacles.`] : []),
    ...(heldTopics.length > 0
      ? [`Unfinished jobs hold back the retention of ${someOf(heldTopics)}.`]
      : []),
    ...(unheldTopics ? [`Retention does not wait for the jobs in ${someOf(unheldTopics)}.`] : []),
  ];
}
