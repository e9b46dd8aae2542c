import type { VNode } from 'preact';
import type {
  CoordinatedTransaction,
  StrayTransaction,
} from '../../../client/admin/transaction-scan.ts';
import { menuColumn } from './actions.tsx';
import { Badge, Card, OffsetLink, Title, TopicLink, Warnings } from './components.tsx';
import { Show, useCall } from './data.tsx';
import { age, duration, someOf } from './format.ts';
import { direct } from './forms.tsx';
import { type Column, FilteredTable, Table, wide } from './table.tsx';

const ageColumn: Column<{ readonly ageMs: number }> = {
  name: 'Age',
  value: (row) => row.ageMs,
  cell: (row) => age(row.ageMs),
};

const coordinatedColumns: readonly Column<CoordinatedTransaction>[] = [
  { name: 'Transactional id', kind: 'name', value: (row) => row.transactionalId },
  {
    name: 'State',
    cell: ({ state, isOverdue }) => (
      <>
        {state} {isOverdue && <Badge tone="bad">Overdue</Badge>}
      </>
    ),
  },
  ageColumn,
  wide({ name: 'Time-out', cell: (row) => duration(row.timeoutMs) }),
  wide({
    name: 'Holds back',
    kind: 'name',
    value: (row) => someOf(row.partitions.map(({ topic, partition }) => `${topic}-${partition}`)),
  }),
  menuColumn(
    (row) => row.transactionalId,
    ({ transactionalId: id }) => [direct('Abort transaction', 'abortTransaction', { id })],
  ),
];

const strayColumns: readonly Column<StrayTransaction>[] = [
  { name: 'Topic', kind: 'name', cell: (row) => <TopicLink name={row.topic} /> },
  { name: 'Partition', value: (row) => row.partition },
  {
    name: 'State',
    cell: ({ isHanging, isOverdue }) => (
      <Badge tone={isOverdue ? 'bad' : 'plain'}>{isHanging ? 'Hanging' : 'Unknown'}</Badge>
    ),
  },
  wide<StrayTransaction>(ageColumn),
  wide({ name: 'First offset', cell: (row) => <OffsetLink {...row} offset={row.firstOffset} /> }),
  wide({ name: 'Producer', value: (row) => row.producerId }),
  menuColumn(
    (row) => `producer ${row.producerId} in ${row.topic}-${row.partition}`,
    ({ topic, partition, producerId }) => [
      direct('Abort in this partition', 'abortHangingTransaction', {
        topic,
        partition,
        producerId,
      }),
    ],
  ),
];

export function TransactionsPage(): VNode {
  const loaded = useCall('transactions', {});
  return (
    <>
      <Title text="Transactions" />
      <Show loaded={loaded}>
        {({ coordinated, stray, warnings }) => (
          <>
            <Warnings of={warnings} />
            {stray.length > 0 && (
              <Card
                title="Without a coordinator"
                note="Readers of committed records wait for these"
              >
                <Table
                  rows={stray}
                  columns={strayColumns}
                  id={(row) => `${row.topic}-${row.partition} ${row.producerId}`}
                  pageSize={10}
                />
              </Card>
            )}
            <FilteredTable
              title="Open transactions"
              rows={coordinated}
              columns={coordinatedColumns}
              id={(row) => row.transactionalId}
              empty="No open transactions that you may see."
            />
          </>
        )}
      </Show>
    </>
  );
}
