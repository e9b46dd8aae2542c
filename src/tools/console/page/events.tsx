import type { VNode } from 'preact';
import { changesText, headlineOf, type Told } from '../../../base/model/event-text.ts';
import { Card } from './components.tsx';
import { Show, useCall } from './data.tsx';
import { capital, timeInSeconds } from './format.ts';
import { type Column, Table } from './table.tsx';

const columns: readonly Column<Told & { readonly id: number }>[] = [
  { name: 'Time', kind: 'when', cell: (row) => timeInSeconds(row.timeMs) },
  {
    name: 'Event',
    kind: 'name',
    cell: (row) => (
      <>
        <span class={/-(fenced|degraded|lost|expired)$/.test(row.kind) ? 'bad' : ''}>
          {capital(headlineOf(row))}
        </span>
        <small>{changesText(row).replaceAll(' -> ', '\u00a0→\u00a0')}</small>
      </>
    ),
  },
  { name: 'Reason', kind: 'name', cell: (row) => capital(row.reason) },
];

/** Shows the newest first. */
export const EventTable = ({
  events,
  empty,
}: {
  events: readonly Told[];
  empty: string;
}): VNode => (
  <Table
    rows={events.map((event, id) => ({ ...event, id })).reverse()}
    columns={columns}
    id={(row) => row.id}
    empty={empty}
    pageSize={8}
  />
);

export function Events({ isStale }: { isStale: boolean }): VNode | false {
  const loaded = useCall('events', {});
  if (loaded.isDenied) return false;
  return (
    <Card title="Latest events" note={isStale && 'They end where the controller was lost'}>
      {loaded.data === undefined && loaded.error !== undefined ? (
        <p class="empty">{loaded.error}</p>
      ) : (
        <Show loaded={{ data: loaded.data }}>
          {(events) => (
            <EventTable events={events} empty="No broker, leader or setting has changed." />
          )}
        </Show>
      )}
    </Card>
  );
}
