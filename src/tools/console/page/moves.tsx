import type { VNode } from 'preact';
import { counted } from '../../../base/model/quantities.ts';
import type { Progress } from '../../operations/copy-progress.ts';
import type { MovesView, PartitionState } from '../api.ts';
import { ActionButton } from './actions.tsx';
import { partitionColumns, partitionMenu, topicColumn } from './columns.tsx';
import { Card } from './components.tsx';
import { atLeast, count } from './format.ts';
import { type Action, direct, Field } from './forms.tsx';
import { type Column, Table } from './table.tsx';

export const rebalance: Action = {
  label: 'Rebalance',
  change: 'rebalance',
  form: () => (
    <Field
      label="Bytes a second from each broker, such as 50MiB"
      name="rate"
      blank="The present limit"
    />
  ),
  input: ({ rate }) => ({ rate: rate || undefined }),
};

const columns: readonly Column<PartitionState & Progress>[] = [
  topicColumn('partitions'),
  ...partitionColumns,
  { name: 'Begun', value: (row) => (row.isMovingAutomatically ? 'automatically' : 'on request') },
  {
    name: 'Copied',
    cell: ({ copiedRecords, totalRecords }) =>
      totalRecords > 0 && (
        <progress
          value={copiedRecords}
          max={totalRecords}
          aria-label={`${count(copiedRecords)} of ${count(totalRecords)} messages`}
        />
      ),
  },
  partitionMenu,
];

export const Moves = (moves: MovesView): VNode => (
  <Card title="Moves" note={<ActionButton action={direct('Cancel moves', 'cancelMoves')} />}>
    <p class="progress" role="status">
      {counted(moves.count, 'partition')} still moving,{' '}
      {atLeast(count(moves.totalRecords - moves.copiedRecords), moves)} messages to copy.
    </p>
    <Table
      rows={moves.partitions}
      columns={columns}
      id={(row) => `${row.topic}-${row.partition}`}
      pageSize={10}
    />
  </Card>
);
