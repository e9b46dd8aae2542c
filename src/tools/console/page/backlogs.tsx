import type { VNode } from 'preact';
import type { GroupRow, QueueRow } from '../api.ts';
import { Card } from './components.tsx';
import { groupColumns } from './groups.tsx';
import { queueColumns } from './queues.tsx';
import { Table } from './table.tsx';

const PAGE_ROWS = 5;

const failuresOf = ({ retrying, dead }: QueueRow): number => (retrying ?? 0) + (dead ?? 0);

/** The worst first. */
export const failingOf = (queues: readonly QueueRow[]): QueueRow[] =>
  queues
    .filter((queue) => queue.isHeldUp || failuresOf(queue) > 0)
    .sort((a, b) => Number(b.isHeldUp) - Number(a.isHeldUp) || failuresOf(b) - failuresOf(a));

/** The work that fails or waits, which healthy brokers do not rule out. */
export function Backlogs({
  failing,
  groups,
}: {
  failing: readonly QueueRow[];
  groups: readonly GroupRow[];
}): VNode {
  const lagging = groups.filter(({ lag }) => lag).sort((a, b) => b.lag! - a.lag!);
  return (
    <>
      {failing.length > 0 && (
        <Card title="Failing queues">
          <Table
            rows={failing}
            columns={queueColumns}
            id={(row) => row.name}
            pageSize={PAGE_ROWS}
          />
        </Card>
      )}
      {lagging.length > 0 && (
        <Card title="Lagging groups">
          <Table
            rows={lagging}
            columns={groupColumns}
            id={(row) => row.groupId}
            pageSize={PAGE_ROWS}
          />
        </Card>
      )}
    </>
  );
}
