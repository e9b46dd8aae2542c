import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { QueueDescription } from '../../client/api/admin-queues.ts';
import type { DeadLetter, Message, QueueRow } from '../api.ts';
import { deadOf, isHeldUp } from '../views/obstacles.ts';
import { ActionButton } from './actions.tsx';
import { Show, useCall } from './data.tsx';
import { age, atLeast, count, duration, someOf, timeInSeconds, UNKNOWN } from './format.ts';
import { redrive } from './forms.tsx';
import { Excerpt, MessageDialog } from './message.tsx';
import { Badge, Card, OffsetLink, Stats, Title, TopicLink, Warnings } from './parts.tsx';
import { href } from './route.ts';
import { type Column, FilteredTable, numbers, Table, wide } from './table.tsx';

const OBSTACLES_MAX = 5;

const HeldUp = (): VNode => <Badge tone="bad">Held up</Badge>;

/** The counts lack the partitions that no leader has told, which an obstacle then names. */
const jobs = (value: number | null, isPartial: boolean): string =>
  atLeast(count(value), { missing: Number(isPartial) });

const counts = (
  name: string,
  field: 'waiting' | 'running' | 'retrying' | 'dead',
): Column<QueueRow> => ({
  ...numbers(name, (row: QueueRow) => row[field]),
  cell: (row) => jobs(row[field], row.isHeldUp),
});

const queueColumns: readonly Column<QueueRow>[] = [
  {
    name: 'Name',
    kind: 'name',
    value: (row) => row.name,
    cell: ({ name, isHeldUp }) => (
      <>
        <a href={href('queue', { name })}>{name}</a> {isHeldUp && <HeldUp />}
      </>
    ),
  },
  wide({ name: 'Topics', kind: 'name', value: (row) => someOf(row.topics) }),
  counts('Waiting', 'waiting'),
  wide(counts('Running', 'running')),
  wide(counts('Retrying', 'retrying')),
  counts('Dead', 'dead'),
];

export function QueuesPage(): VNode {
  const loaded = useCall('queues', {});
  return (
    <>
      <Title text="Queues" />
      <Show loaded={loaded}>
        {(queues) => (
          <FilteredTable
            title="Queues"
            rows={queues}
            columns={queueColumns}
            id={(row) => row.name}
            empty="No queues that you may see. Create one with admin.createQueue or varve queue create."
          />
        )}
      </Show>
    </>
  );
}

export function QueuePage({ name }: { name: string }): VNode {
  const loaded = useCall('queue', { queue: name });
  const { data } = loaded;
  return (
    <>
      <Title above="Queues" text={name} badge={data && isHeldUp(data) && <HeldUp />}>
        {data && data.dead > 0 && <ActionButton action={redrive(name)} />}
      </Title>
      <Show loaded={loaded}>{(queue) => <Queue {...queue} />}</Show>
    </>
  );
}

const partitionColumns: readonly Column<QueueDescription['partitions'][number]>[] = [
  {
    name: 'Topic',
    kind: 'name',
    value: (row) => row.topic,
    cell: (row) => <TopicLink name={row.topic} />,
  },
  { name: 'Partition', value: (row) => row.partition },
  wide({
    ...numbers('Finished before', (row) => row.startOffset),
    cell: (row) => <OffsetLink {...row} offset={row.startOffset} />,
  }),
  numbers('Waiting', (row) => row.waiting),
  wide(numbers('Running', (row) => row.running)),
  wide(numbers('Retrying', (row) => row.retrying + row.dying)),
];

function Queue(queue: QueueDescription): VNode {
  const { waiting, blocked, running, retrying, oldestMs, partitions } = queue;
  const shown = (value: number | null): string => jobs(value, isHeldUp(queue));
  return (
    <>
      <Warnings of={warningsOf(queue)} />
      <Stats
        of={{
          Waiting: shown(waiting),
          ...(queue.order === 'key' ? { 'Blocked by key': shown(blocked) } : {}),
          Running: shown(running),
          Retrying: shown(retrying),
          Dead: shown(deadOf(queue)),
          'Oldest job': oldestMs === null ? UNKNOWN : age(Date.now() - oldestMs),
        }}
      />
      <Card title="Newest dead letters" note={<TopicLink name={queue.deadLetters} />}>
        <DeadLetters topic={queue.deadLetters} />
      </Card>
      <Card title="Partitions">
        <Table
          rows={partitions}
          columns={partitionColumns}
          id={(row) => `${row.topic}-${row.partition}`}
          empty="No leader has answered."
          pageSize={10}
        />
      </Card>
      <Card title="Settings">
        <Table
          rows={Object.entries(settingsOf(queue))}
          columns={[
            { name: 'Name', cell: ([name]) => <code>{name}</code> },
            { name: 'Value', kind: 'name', cell: ([, value]) => value },
          ]}
          id={([name]) => name}
        />
      </Card>
    </>
  );
}

function warningsOf({
  obstacles,
  deniedTopics,
  heldTopics,
  unheldTopics,
  paused,
  settledLetters,
}: QueueDescription): string[] {
  const more = obstacles.length - OBSTACLES_MAX;
  return [
    ...(paused ? ['The queue is paused.'] : []),
    ...(settledLetters
      ? [
          `The dead letters below may include ${count(settledLetters)} that were redriven or discarded.`,
        ]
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

/** By their names in `createQueue`. */
const settingsOf = (queue: QueueDescription): Record<string, string> => ({
  topics: queue.topics.join(', '),
  order: queue.order,
  filter: Object.keys(queue.filter).length === 0 ? 'all records' : JSON.stringify(queue.filter),
  attempts: count(queue.attempts),
  backoff: `${duration(queue.backoff.firstMs)} to ${duration(queue.backoff.maxMs)}`,
  deadLetters: queue.deadLetters,
  lockMs: duration(queue.lockMs),
  holdRetention: `${queue.holdRetention}`,
  rate:
    queue.rate === null ? 'no limit' : `${count(queue.rate.jobs)} in ${duration(queue.rate.perMs)}`,
  concurrency: queue.concurrency === null ? 'no limit' : count(queue.concurrency),
  priorities:
    Object.keys(queue.priorities).length === 0 ? 'none' : JSON.stringify(queue.priorities),
});

function DeadLetters({ topic }: { topic: string }): VNode {
  const loaded = useCall('messages', { topic, order: 'newest' });
  const [opened, setOpened] = useState<Message>();
  return (
    <>
      <Show loaded={loaded}>
        {({ messages, warnings }) => (
          <>
            <Warnings of={warnings} />
            <Table
              rows={messages}
              columns={letterColumns(setOpened)}
              id={(row) => `${row.partition}/${row.offset}`}
              empty={warnings.length > 0 ? 'None could be read.' : 'The queue has no dead letters.'}
              pageSize={10}
            />
          </>
        )}
      </Show>
      {opened && (
        <MessageDialog topic={topic} excerpt={opened} onClose={() => setOpened(undefined)} />
      )}
    </>
  );
}

const letterColumns = (open: (letter: Message) => void): Column<Message>[] => [
  wide({ name: 'Time', cell: (row) => timeInSeconds(row.timestampMs) }),
  {
    name: 'Error',
    kind: 'name',
    cell: ({ deadLetter }) => deadLetter?.error ?? <i>This record is no dead letter.</i>,
  },
  wide({ name: 'Origin', kind: 'name', cell: (row) => <Origin letter={row.deadLetter} /> }),
  wide({ name: 'Attempts', kind: 'number', cell: (row) => count(row.deadLetter?.attempts ?? -1) }),
  {
    name: 'Job',
    kind: 'job',
    cell: (row) => (
      <button type="button" onClick={() => open(row)}>
        <Excerpt payload={row.value} absent="no value" />
      </button>
    ),
  },
];

function Origin({ letter }: { letter: DeadLetter | null }): VNode | string {
  if (letter === null || letter.partition < 0) return UNKNOWN;
  return (
    <>
      {letter.topic}-{letter.partition} at <OffsetLink {...letter} />
    </>
  );
}
