import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { JobState, QueueWorker } from '../../../client/api/admin-jobs.ts';
import type { QueueDescription } from '../../../client/api/admin-queues.ts';
import type { JobRow, Payload, Some } from '../api.ts';
import { ActionButton, menuColumn } from './actions.tsx';
import { Badge, Card, Stats } from './components.tsx';
import { PagedTable, useCursors } from './cursor-pages.tsx';
import { call, type Loaded, Show, useCall } from './data.tsx';
import { CopyButton } from './export.tsx';
import { age, capital, count, timeInSeconds, UNKNOWN } from './format.ts';
import { direct } from './forms.tsx';
import { Excerpt, RecordDialog } from './message.tsx';
import { type Column, numbers, Table, wide } from './table.tsx';

const NONE: Readonly<Record<JobState, string>> = {
  waiting: 'No job waits.',
  running: 'No job runs.',
  retrying: 'No job waits for a retry.',
};

export function Jobs({ queue, state }: { queue: QueueDescription; state: JobState }): VNode {
  const { name } = queue;
  const at = useCursors();
  const loaded = useCall('jobs', { queue: name, state, cursor: at.cursor });
  const [opened, setOpened] = useState<JobRow>();
  const retryAll = state === 'retrying' && queue.retrying > 0 && (
    <ActionButton kind="" action={direct('Retry all now', 'retryAllJobs', { queue: name })} />
  );
  return (
    <Card title={`${capital(state)} jobs`} note={retryAll}>
      <PagedTable
        {...{ loaded, at }}
        columns={jobColumns(queue, state, setOpened)}
        id={(row) => row.id}
        empty={NONE[state]}
        note="Jobs are in the order of topic, partition and offset."
      />
      {opened && (
        <RecordDialog
          title="Job"
          file={opened.id.replaceAll('/', '-')}
          load={() => call('job', { queue: name, id: opened.id })}
          onClose={() => setOpened(undefined)}
        >
          <Stats
            of={{
              Id: opened.id,
              Failures: count(opened.failures),
              Sent: timeInSeconds(opened.timestampMs),
            }}
          />
          <ErrorCard text={opened.lastError} stack={opened.stack} />
        </RecordDialog>
      )}
    </Card>
  );
}

function jobColumns(
  { name: queue, attempts, paused }: QueueDescription,
  state: JobState,
  open: (job: JobRow) => void,
): Column<JobRow>[] {
  const id: Column<JobRow> = { name: 'Job', kind: 'name id', cell: (row) => row.id };
  const failures: Column<JobRow>[] = [
    wide({
      name: 'Failures',
      kind: 'number',
      cell: (row) => `${count(row.failures)} of ${count(attempts)}`,
    }),
    { name: 'Last error', kind: 'name error', cell: (row) => row.lastError ?? UNKNOWN },
  ];
  const sent = wide<JobRow>({ name: 'Sent', cell: (row) => timeInSeconds(row.timestampMs) });
  const due: Column<JobRow> = {
    name: 'Due',
    kind: 'due',
    cell: (row) => <Due {...row} paused={paused} />,
  };
  const worker: Column<JobRow> = {
    name: 'Worker',
    kind: 'name',
    cell: (row) => row.workerId ?? UNKNOWN,
  };
  const menu = menuColumn<JobRow>(
    (row) => `job ${row.id}`,
    ({ id, dueMs }) => [
      dueMs !== null && direct('Retry now', 'retryJob', { queue, id }),
      direct('Drop job', 'dropJob', { queue, id }),
    ],
  );
  const record = recordColumns(open);
  if (state === 'running') return [id, ...record, worker, ...failures];
  return [id, ...record, ...(state === 'retrying' ? failures : [sent]), due, menu];
}

export const keyColumn: Column<{ readonly key: Payload | null }> = wide({
  name: 'Key',
  kind: 'excerpt',
  cell: (row) => <Excerpt payload={row.key} absent="no key" />,
});

/** The key, and the value, which opens the whole record. */
export const recordColumns = <Row extends { key: Payload | null; value: Payload | null }>(
  open: (row: Row) => void,
): Column<Row>[] => [
  keyColumn,
  {
    name: 'Value',
    kind: 'job',
    cell: (row) => (
      <button type="button" onClick={() => open(row)}>
        <Excerpt payload={row.value} absent="no value" />
      </button>
    ),
  },
];

export const ErrorCard = ({
  text,
  stack,
}: {
  text: string | null;
  stack: string | undefined;
}): VNode | false =>
  Boolean(text) && (
    <Card title="Last error" note={stack && <CopyButton text={stack} />}>
      <pre class="bad">{text}</pre>
      {stack && <pre class="dump">{stack}</pre>}
    </Card>
  );

function Due({ dueMs, isBlocked, paused }: JobRow & { paused: boolean }): VNode | string {
  if (isBlocked) return <Badge>Blocked by key</Badge>;
  if (dueMs === null) return paused ? 'after the pause' : 'now';
  return <span title={timeInSeconds(dueMs)}>in {age(dueMs - Date.now())}</span>;
}

const workerColumns: readonly Column<QueueWorker>[] = [
  { name: 'Worker', kind: 'name', value: (row) => row.id },
  { name: 'Client', kind: 'name', value: (row) => row.clientId || UNKNOWN },
  wide({ name: 'User', kind: 'name', value: (row) => row.principal }),
  wide({ name: 'Host', value: (row) => row.host }),
  wide({ name: 'Since', value: (row) => row.sinceMs, cell: (row) => timeInSeconds(row.sinceMs) }),
  numbers('Running', (row) => row.running),
];

export const Workers = ({ loaded }: { loaded: Loaded<Some<QueueWorker>> }): VNode => (
  <Card title="Workers" note={loaded.data?.hasMore && `The oldest ${loaded.data.rows.length}`}>
    <Show loaded={loaded}>
      {({ rows }) => (
        <Table
          rows={rows}
          columns={workerColumns}
          id={(row) => row.id}
          empty="No worker is connected."
        />
      )}
    </Show>
  </Card>
);
