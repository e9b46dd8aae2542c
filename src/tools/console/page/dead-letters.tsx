import type { VNode } from 'preact';
import { useContext, useState } from 'preact/hooks';
import type { QueueDescription } from '../../../client/api/admin-queues.ts';
import type { DeadLetterRow } from '../api.ts';
import { ActionButton, BeginAction, menuColumn } from './actions.tsx';
import { Card, Stats } from './components.tsx';
import { PagedTable, useCursors } from './cursor-pages.tsx';
import { call, useCall } from './data.tsx';
import { count, timeInSeconds, UNKNOWN } from './format.ts';
import { type Action, direct, Field, numberOf } from './forms.tsx';
import { ErrorCard, recordColumns } from './jobs.tsx';
import { RecordDialog } from './message.tsx';
import { href } from './route.ts';
import { type Column, wide } from './table.tsx';

const redriveAll = (queue: string): Action => ({
  label: 'Redrive all',
  change: 'redrive',
  form: () => (
    <Field label="Dead letters, the oldest first" name="limit" type="number" blank="All" />
  ),
  input: ({ limit }) => ({ queue, limit: numberOf(limit) }),
});

const forChosen = (queue: string, ids: readonly string[], what = ''): Action[] => [
  direct(`Redrive${what}`, 'redriveChosen', { queue, ids }),
  direct(`Discard${what}`, 'discardChosen', { queue, ids }),
];

const jobOf = ({ topic, partition, offset }: DeadLetterRow): string =>
  partition < 0 ? UNKNOWN : `${topic}/${partition}/${offset}`;

export function DeadLetters({ name, dead, deadLetters }: QueueDescription): VNode {
  const at = useCursors();
  const loaded = useCall('deadLetters', { queue: name, cursor: at.cursor });
  const [opened, setOpened] = useState<DeadLetterRow>();
  const [ticked, setTicked] = useState<ReadonlySet<string>>(new Set());
  const canChoose = useContext(BeginAction) !== undefined;
  // Only dead letters in sight count as chosen, so no action reaches one that the operator cannot
  // see.
  const shown = loaded.data?.rows.map(({ id }) => id) ?? [];
  const chosen = shown.filter((id) => ticked.has(id));
  const tick: Column<DeadLetterRow> = {
    name: 'Chosen',
    kind: 'tick',
    head: (
      <input
        type="checkbox"
        aria-label="Choose all of this page"
        checked={chosen.length === shown.length}
        onChange={(event) => setTicked(new Set(event.currentTarget.checked ? shown : []))}
      />
    ),
    cell: (row) => (
      <input
        type="checkbox"
        aria-label={`Choose ${jobOf(row)}`}
        checked={ticked.has(row.id)}
        onChange={({ currentTarget: { checked } }) =>
          setTicked(new Set(checked ? [...chosen, row.id] : chosen.filter((id) => id !== row.id)))
        }
      />
    ),
  };
  const menu = menuColumn<DeadLetterRow>(
    (row) => `dead letter ${jobOf(row)}`,
    (row) => forChosen(name, [row.id]),
  );
  const columns = deadLetterColumns(setOpened);
  const forAll = [redriveAll(name), direct('Discard all', 'discardAll', { queue: name })];
  const actions = chosen.length > 0 ? forChosen(name, chosen, ` ${chosen.length} chosen`) : forAll;
  const buttons = actions.map((action) => (
    <ActionButton key={action.change} kind="" action={action} />
  ));
  return (
    <Card title="Dead letters" note={dead > 0 && buttons}>
      <PagedTable
        {...{ loaded, at }}
        columns={canChoose ? [tick, ...columns, menu] : columns}
        id={({ id }) => id}
        empty="The queue has no dead letters."
        note="The oldest of each partition come first."
      />
      {opened && (
        <RecordDialog
          title="Dead letter"
          file={`${deadLetters}-${opened.place.partition}-${opened.place.offset}`}
          load={() => call('message', { topic: deadLetters, ...opened.place })}
          onClose={() => setOpened(undefined)}
        >
          <Stats
            of={{
              Job: jobOf(opened),
              Attempts: count(opened.attempts),
              Died: timeInSeconds(opened.diedAtMs),
            }}
          />
          <ErrorCard text={opened.error} stack={opened.stack} />
        </RecordDialog>
      )}
    </Card>
  );
}

const deadLetterColumns = (open: (deadLetter: DeadLetterRow) => void): Column<DeadLetterRow>[] => [
  { name: 'Job', kind: 'name id', cell: (row) => <Origin {...row} /> },
  ...recordColumns(open),
  wide({ name: 'Attempts', kind: 'number', cell: (row) => count(row.attempts) }),
  { name: 'Last error', kind: 'name error', cell: (row) => row.error },
  wide({ name: 'Died', cell: (row) => timeInSeconds(row.diedAtMs) }),
];

/** Leads to the job's record in its topic. */
function Origin(deadLetter: DeadLetterRow): VNode | string {
  const { topic: name, partition, offset } = deadLetter;
  const params = { name, partition: `${partition}`, start: 'offset', offset: `${offset}` };
  return partition < 0 ? UNKNOWN : <a href={href('topic', params)}>{jobOf(deadLetter)}</a>;
}
