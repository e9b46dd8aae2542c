import type { ConfigEntry } from '../../client/admin.ts';
import type { PartitionState, Usage } from '../api.ts';
import { menuColumn } from './actions.tsx';
import { inUnits, rate, size } from './format.ts';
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

export const settingColumns: readonly Column<ConfigEntry>[] = [
  {
    name: 'Name',
    kind: 'name',
    value: (row) => row.name,
    cell: ({ name, documentation }) => (
      <>
        <code>{name.split(/(?<=\.)/).map((part, at) => [part, <wbr key={at} />])}</code>
        <small class="wide">{documentation.replaceAll('`', '')}</small>
      </>
    ),
  },
  {
    name: 'Value',
    kind: 'name',
    cell: ({ name, value }) => (
      <>
        <code>{value}</code>
        <small>{inUnits(name, value)}</small>
      </>
    ),
  },
  {
    name: 'Source',
    value: (row) => row.source,
    cell: ({ source }) => <Badge tone={source === 'default' ? 'plain' : 'good'}>{source}</Badge>,
  },
];

/** Puts the settings first that somebody has chosen. */
export const chosenFirst = (entries: readonly ConfigEntry[]): ConfigEntry[] =>
  entries.toSorted((a, b) => Number(a.source === 'default') - Number(b.source === 'default'));
