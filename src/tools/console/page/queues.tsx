import type { VNode } from 'preact';
import type { QueueRow } from '../api.ts';
import { Badge, Title } from './components.tsx';
import { Show, useCall } from './data.tsx';
import { atLeast, count, someOf } from './format.ts';
import { href } from './route.ts';
import { type Column, FilteredTable, numbers, wide } from './table.tsx';

export const QueueBadges = ({ paused, isHeldUp }: Pick<QueueRow, 'paused' | 'isHeldUp'>): VNode => (
  <>
    {paused && <Badge tone="warn">Paused</Badge>}
    {isHeldUp && <Badge tone="bad">Held up</Badge>}
  </>
);

/** The counts lack the partitions that no leader has told, which an obstacle then names. */
export const jobCount = (value: number | null, isPartial: boolean): string =>
  atLeast(count(value), { missing: Number(isPartial) });

/** With a tone, a count above 0 stands out and leads to its jobs. */
const counts = (
  name: string,
  field: 'waiting' | 'running' | 'retrying' | 'dead',
  tone?: 'warn' | 'bad',
): Column<QueueRow> => ({
  ...numbers(name, (row: QueueRow) => row[field]),
  cell(row) {
    const text = jobCount(row[field], row.isHeldUp);
    if (tone === undefined || !row[field]) return text;
    return (
      <a class={`badge ${tone}`} href={href('queue', { name: row.name, tab: field })}>
        {text}
      </a>
    );
  },
});

export const queueColumns: readonly Column<QueueRow>[] = [
  {
    name: 'Name',
    kind: 'name',
    value: (row) => row.name,
    cell: (row) => (
      <>
        <a href={href('queue', { name: row.name })}>{row.name}</a> <QueueBadges {...row} />
      </>
    ),
  },
  wide({ name: 'Topics', kind: 'name', value: (row) => someOf(row.topics) }),
  counts('Waiting', 'waiting'),
  wide(counts('Running', 'running')),
  counts('Retrying', 'retrying', 'warn'),
  counts('Dead', 'dead', 'bad'),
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
