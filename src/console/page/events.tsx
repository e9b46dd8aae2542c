import type { VNode } from 'preact';
import { changesText, headlineOf } from '../../model/event-text.ts';
import type { ClusterEvent } from '../../rpc/generated/varve/v1/admin.ts';
import { Card } from './components.tsx';
import { Show, useCall } from './data.tsx';
import { capital, timeInSeconds } from './format.ts';
import { type Column, Table } from './table.tsx';

const columns: readonly Column<ClusterEvent>[] = [
  { name: 'Time', kind: 'when', cell: (row) => timeInSeconds(row.timeMs) },
  {
    name: 'Event',
    kind: 'name',
    cell: (row) => (
      <>
        <span class={/-(fenced|degraded|lost)$/.test(row.kind) ? 'bad' : ''}>
          {capital(headlineOf(row))}
        </span>
        <small>{changesText(row).replaceAll(' -> ', '\u00a0→\u00a0')}</small>
      </>
    ),
  },
  { name: 'Reason', kind: 'name', cell: (row) => capital(row.reason) },
];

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
            <Table
              rows={events.toReversed()}
              columns={columns}
              id={(row) => row.id}
              empty="No broker, leader or setting has changed."
              pageSize={8}
            />
          )}
        </Show>
      )}
    </Card>
  );
}
