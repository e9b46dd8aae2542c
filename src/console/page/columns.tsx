import type { PartitionState, Usage } from '../api.ts';
import { menuColumn } from './actions.tsx';
import { rate, size } from './format.ts';
import { partitionActions } from './forms.tsx';
import { Badge, Health } from './parts.tsx';
import { type Column, numbers, wide } from './table.tsx';

/** Columns that several pages have. */

export const usageColumns: readonly Column<Usage>[] = [
  numbers('Messages', (row) => row.records),
  wide(numbers('Size', (row) => row.bytes, size)),
  wide(numbers('Rate', (row) => row.rate, rate)),
];

export const healthColumn: Column<Pick<PartitionState, 'problem'>> = {
  name: 'Status',
  value: ({ problem }) => problem ?? 'well',
  cell: ({ problem }) => <Health problem={problem} />,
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
