import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { QueueSchedule, RecentJob } from '../api.ts';
import { Badge, Card, Stats, TopicLink, Warnings } from './components.tsx';
import { call, Show, useCall } from './data.tsx';
import { age, capital, timeInSeconds } from './format.ts';
import { ErrorCard, recordColumns } from './jobs.tsx';
import { RecordDialog } from './message.tsx';
import { type Column, Table, wide } from './table.tsx';

/** Each refresh searches the queue's topics. */
const REFRESH_MS = 10_000;
const TONES = {
  waiting: 'plain',
  running: 'plain',
  retrying: 'warn',
  dead: 'bad',
  finished: 'good',
  unknown: 'plain',
} as const;

const idOf = ({ topic, partition, offset }: RecentJob): string => `${topic}/${partition}/${offset}`;

export function Activity({ queue }: { queue: string }): VNode {
  const loaded = useCall('queueActivity', { queue }, REFRESH_MS);
  const [opened, setOpened] = useState<RecentJob>();
  return (
    <Show loaded={loaded}>
      {({ schedules, jobs, warnings }) => (
        <>
          <Warnings of={warnings} />
          {schedules.length > 0 && (
            <Card title="Schedules">
              <Table
                rows={schedules}
                columns={scheduleColumns(setOpened)}
                id={(row) => `${row.topic}/${row.id}`}
              />
            </Card>
          )}
          <Card title="Recent jobs">
            <Table
              rows={jobs}
              columns={jobColumns(setOpened)}
              id={idOf}
              empty="No job was found."
            />
            {jobs.length > 0 && (
              <footer>
                <span>
                  A job also counts as finished if it expired, or was skipped, dropped or discarded.
                </span>
              </footer>
            )}
          </Card>
          {opened && <JobDialog job={opened} onClose={() => setOpened(undefined)} />}
        </>
      )}
    </Show>
  );
}

function JobDialog({ job, onClose }: { job: RecentJob; onClose(): void }): VNode {
  const { topic, partition, offset } = job;
  return (
    <RecordDialog
      title="Job"
      file={`${topic}-${partition}-${offset}`}
      load={() => call('message', { topic, partition, offset })}
      onClose={onClose}
    >
      <Stats
        of={{ Id: idOf(job), State: capital(job.state), Sent: timeInSeconds(job.timestampMs) }}
      />
      <ErrorCard text={job.error} stack={job.stack} />
    </RecordDialog>
  );
}

const State = ({ state }: RecentJob): VNode => <Badge tone={TONES[state]}>{capital(state)}</Badge>;

const scheduleColumns = (open: (job: RecentJob) => void): Column<QueueSchedule>[] => [
  { name: 'Id', kind: 'name', value: (row) => row.id },
  wide({ name: 'Topic', cell: (row) => <TopicLink name={row.topic} /> }),
  wide({ name: 'Repeats', cell: (row) => row.rule }),
  {
    name: 'Last run',
    cell: ({ last }) =>
      last === null ? (
        <i>none found</i>
      ) : (
        <>
          <button type="button" onClick={() => open(last)}>
            <State {...last} />
          </button>
          <small>
            {age(Date.now() - last.timestampMs)} ago
            <span class="wide">, {timeInSeconds(last.timestampMs)}</span>
          </small>
        </>
      ),
  },
  {
    name: 'Next run',
    value: (row) => row.dueMs,
    cell: ({ dueMs }) => (
      <>
        {dueMs > Date.now() ? `in ${age(dueMs - Date.now())}` : 'due'}
        <small class="wide">{timeInSeconds(dueMs)}</small>
      </>
    ),
  },
];

const jobColumns = (open: (job: RecentJob) => void): Column<RecentJob>[] => [
  { name: 'Job', kind: 'name id', cell: idOf },
  { name: 'State', kind: 'due', cell: (row) => <State {...row} /> },
  ...recordColumns(open),
  wide({ name: 'Sent', cell: (row) => timeInSeconds(row.timestampMs) }),
  { name: 'Last error', kind: 'name error', cell: (row) => row.error ?? '' },
];
