import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { ScheduleRow } from '../api.ts';
import { menuColumn } from './actions.tsx';
import { Card } from './components.tsx';
import { PagedTable, useCursors } from './cursor-pages.tsx';
import { useCall } from './data.tsx';
import { size, timeInSeconds } from './format.ts';
import { direct } from './forms.tsx';
import { keyColumn } from './jobs.tsx';
import { Excerpt } from './message.tsx';
import { type Column, numbers, wide } from './table.tsx';

const columns: readonly Column<ScheduleRow>[] = [
  { name: 'Id', kind: 'name', value: (row) => row.id },
  { name: 'Due', value: (row) => row.dueMs, cell: (row) => timeInSeconds(row.dueMs) },
  wide({ name: 'Repeats', cell: (row) => row.rule ?? <i>no</i> }),
  wide(numbers('Partition', (row) => row.partition)),
  keyColumn,
  wide({
    name: 'Value',
    kind: 'excerpt',
    cell: (row) => <Excerpt payload={row.value} absent="null" />,
  }),
  wide(numbers('Size', (row) => row.value?.size ?? null, size)),
];

export function Schedules({ topic }: { topic: string }): VNode {
  const at = useCursors();
  const [id, setId] = useState('');
  const loaded = useCall('schedules', { topic, cursor: at.cursor, id: id || undefined });
  const menu = menuColumn<ScheduleRow>(
    (row) => row.id,
    (row) => [direct('Cancel record', 'cancelSchedule', { topic, id: row.id })],
  );
  const field = (
    <input
      type="search"
      aria-label="Find by id"
      placeholder="Find by whole id"
      maxLength={256}
      onInput={(event) => {
        setId(event.currentTarget.value);
        at.setCursors([]);
      }}
    />
  );
  const none = id === '' ? 'No scheduled records wait.' : 'No record waits under this id.';
  return (
    <Card title="Scheduled records" note={field}>
      <PagedTable
        {...{ loaded, at }}
        columns={[...columns, menu]}
        id={(row) => `${row.id} ${row.dueMs}`}
        empty={none}
        note="Other pages may have earlier records."
      />
    </Card>
  );
}
