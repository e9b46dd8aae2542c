import type { PartitionState, Usage } from '../api.ts';
import { menuColumn } from './actions.tsx';
import { Badge, Health, TopicLink } from './components.tsx';
import { atLeast, count, rate, size } from './format.ts';
import { partitionActions } from './forms.tsx';
import { type Column, numbers, wide } from './table.tsx';

/** Columns that several pages have. */

const total = (
  name: string,
  field: 'records' | 'bytes' | 'rate',
  format: typeof count,
): Column<Usage> => ({
  ...numbers(name, (row: Usage) => row[field]),
  cell: (row) => atLeast(format(row[field]), row),
});

export const usageColumns: readonly Column<Usage>[] = [
  total('Messages', 'records', count),
  wide(total('On disk', 'bytes', size)),
  wide(total('Rate', 'rate', rate)),
];

export const usageStats = (usage: Usage): Record<string, string> => ({
  Messages: atLeast(count(usage.records), usage),
  Size: atLeast(size(usage.bytes), usage),
  Rate: atLeast(rate(usage.rate), usage),
});

/** Leads to the topic's page, at this tab. */
export const topicColumn = (tab = ''): Column<{ readonly topic: string }> => ({
  name: 'Topic',
  kind: 'name',
  value: (row) => row.topic,
  cell: (row) => <TopicLink name={row.topic} tab={tab} />,
});

export const healthColumn: Column<Pick<PartitionState, 'problem'>> = {
  name: 'Status',
  value: ({ problem }) => problem ?? 'well',
  cell: (row) => <Health {...row} />,
};

function replicaNote(state: PartitionState, id: number): string {
  if (state.offlineIds.includes(id)) return 'down';
  if (state.addingIds.includes(id)) return 'joining';
  if (state.removingIds.includes(id)) return 'leaving';
  return state.isrIds.includes(id) ? '' : 'behind';
}

export const partitionColumns: readonly Column<PartitionState>[] = [
  { name: 'Partition', value: (row) => row.partition },
  wide(healthColumn),
  { name: 'Leader', value: ({ leaderId }) => (leaderId < 0 ? 'none' : leaderId) },
  {
    name: 'Replicas',
    cell: (row) =>
      row.replicaIds.map((id) => {
        const note = replicaNote(row, id);
        return (
          <Badge key={id} tone={note === '' ? 'plain' : 'warn'}>
            {id} {note}
          </Badge>
        );
      }),
  },
];

export const partitionMenu: Column<PartitionState> = menuColumn(
  ({ topic, partition }) => `${topic}-${partition}`,
  partitionActions,
);
