import type { VNode } from 'preact';
import { parseQuantity, timeUnits } from '../../../base/model/units.ts';
import type { QueueDescription } from '../../../client/api/admin-queues.ts';
import { type QueueSettingName, settingTexts } from '../../operations/queue-settings.ts';
import { menuColumn } from './actions.tsx';
import { Badge, Card } from './components.tsx';
import { duration } from './format.ts';
import { type Action, Choice, direct, Field, numberOf } from './forms.tsx';
import type { Params } from './route.ts';
import { Table } from './table.tsx';

interface Setting {
  readonly meaning: string;
  form(queue: QueueDescription): VNode;
  /** What `alterQueue` gets for it. */
  value(values: Params): unknown;
}

function msOf(text = ''): number {
  const ms = parseQuantity(text, timeUnits);
  if (ms === undefined) throw new Error(`Write "${text}" as a duration such as 500ms, 30s or 5m.`);
  return ms;
}

function filterOf(text: string | undefined): unknown {
  try {
    return text ? JSON.parse(text) : {};
  } catch {
    throw new Error('Write the filter as JSON, such as {"key":"eu.*","headers":{"kind":"a"}}.');
  }
}

const Duration = ({ ms, ...field }: { label: string; name: string; ms: number }): VNode => (
  <Field {...field} initial={duration(ms)} />
);

const RateFields = ({ rate }: Pick<QueueDescription, 'rate'>): VNode => (
  <>
    <Field label="Jobs" name="jobs" type="number" initial={rate?.jobs} blank="No limit" />
    <Duration label="In this time" name="per" ms={rate?.perMs ?? 1_000} />
    <Field label="Burst" name="burst" type="number" initial={rate?.burst} blank="1" />
  </>
);

const rateOf = ({ jobs, per, burst }: Params): QueueDescription['rate'] =>
  jobs ? { jobs: Number(jobs), perMs: msOf(per), ...(burst && { burst: Number(burst) }) } : null;

const SETTINGS: Readonly<Record<Exclude<QueueSettingName, 'topics'>, Setting>> = {
  rate: {
    meaning: 'How many jobs may begin, in all workers together.',
    form: ({ rate }) => <RateFields rate={rate} />,
    value: rateOf,
  },
  concurrency: {
    meaning: 'The most jobs that run at a time, in all workers together.',
    form: ({ concurrency }) => (
      <Field label="Jobs" name="jobs" type="number" initial={concurrency ?? ''} blank="No limit" />
    ),
    value: ({ jobs }) => numberOf(jobs) ?? null,
  },
  perKey: {
    meaning: 'Keys take turns, each within these limits.',
    form: ({ perKey }) => (
      <>
        <Choice
          label="Keys"
          name="turns"
          options={Object.entries({ on: 'Take turns', off: 'Have neither turns nor limits' })}
        />
        <Field
          label="Running at a time"
          name="running"
          type="number"
          initial={perKey?.concurrency ?? ''}
          blank="No limit"
        />
        <RateFields rate={perKey?.rate ?? null} />
      </>
    ),
    value: ({ turns, running, ...rate }) =>
      turns === 'off' ? null : { concurrency: numberOf(running) ?? null, rate: rateOf(rate) },
  },
  priorities: {
    meaning: 'From 0 to 100. The jobs of a topic with a higher one go first.',
    form: ({ topics, priorities }) => {
      const given = new Map(Object.entries(priorities));
      const fields = topics.map((topic) => (
        // A bare name such as `querySelector` would hide a property of the form.
        <Field
          key={topic}
          label={topic}
          name={`/${topic}`}
          type="number"
          initial={given.get(topic)}
          blank="0"
        />
      ));
      return <>{fields}</>;
    },
    value: (values) =>
      Object.fromEntries(
        Object.entries(values).map(([name, text]) => [name.slice(1), numberOf(text) ?? null]),
      ),
  },
  attempts: {
    meaning: 'How often a job is tried before it becomes a dead letter.',
    form: ({ attempts }) => <Field label="Attempts" name="n" type="number" initial={attempts} />,
    value: ({ n }) => numberOf(n),
  },
  backoff: {
    meaning: 'The wait before a retry doubles from the first to the longest.',
    form: ({ backoff }) => (
      <>
        <Duration label="First wait" name="first" ms={backoff.firstMs} />
        <Duration label="Longest wait" name="max" ms={backoff.maxMs} />
      </>
    ),
    value: ({ first, max }) => ({ firstMs: msOf(first), maxMs: msOf(max) }),
  },
  lockMs: {
    meaning: 'How long a worker may be silent before its jobs go to others.',
    form: ({ lockMs }) => <Duration label="Lock" name="lock" ms={lockMs} />,
    value: ({ lock }) => msOf(lock),
  },
  order: {
    meaning: 'With key, a job begins only when the previous one of its key is finished.',
    form: ({ order }) => (
      <Choice
        label="Order"
        name="order"
        initial={order}
        options={Object.entries({ none: 'None', key: 'By key' })}
      />
    ),
    value: ({ order }) => order,
  },
  filter: {
    meaning: 'Which records are jobs.',
    form: ({ filter }) => (
      <Field
        label="Filter as JSON"
        name="filter"
        initial={Object.keys(filter).length === 0 ? '' : JSON.stringify(filter)}
        blank={'All records, or such as {"key":"eu.*"}'}
      />
    ),
    value: ({ filter }) => filterOf(filter),
  },
  deadLetters: {
    meaning: 'The topic for dead letters.',
    form: ({ deadLetters }) => <Field label="Topic" name="topic" initial={deadLetters} />,
    value: ({ topic }) => topic,
  },
  holdRetention: {
    meaning: 'Whether retention stops at the oldest unfinished job.',
    form: ({ holdRetention }) => (
      <Choice
        label="Retention"
        name="holds"
        initial={`${holdRetention}`}
        options={Object.entries({ true: 'Waits for jobs', false: 'May delete unfinished jobs' })}
      />
    ),
    value: ({ holds }) => holds === 'true',
  },
};

const isAltered = ({ altered = [] }: QueueDescription, name: string): boolean =>
  altered.some((each) => each.split('.')[0] === name);

function actionsOf(queue: QueueDescription, name: QueueSettingName): (Action | false)[] {
  const alter = (label: string, form: VNode, changes: (values: Params) => object): Action => ({
    label,
    change: 'alterQueue',
    form: () => form,
    input: (values) => ({ queue: queue.name, changes: changes(values) }),
  });
  if (name === 'topics') {
    const starts = Object.entries({ earliest: 'The oldest message', latest: 'The end' });
    const adding = (
      <>
        <Field label="Topic" name="topic" />
        <Choice label="Begin at" name="from" options={starts} />
      </>
    );
    const topics = queue.topics.map((topic) => [topic, topic] as const);
    const removing = <Choice label="Topic" name="topic" options={topics} />;
    return [
      // An explicit `earliest` would repeat the events in the copy of a store.
      alter('Add topic', adding, ({ topic, from }) => ({
        addTopics: [topic],
        ...(from === 'latest' && { from }),
      })),
      topics.length > 1 &&
        alter('Remove topic', removing, ({ topic }) => ({ removeTopics: [topic] })),
    ];
  }
  const { form, value } = SETTINGS[name];
  return [
    alter(`Change ${name}`, form(queue), (values) => ({ [name]: value(values) })),
    isAltered(queue, name) &&
      direct('Remove override', 'alterQueue', { queue: queue.name, changes: { [name]: null } }),
  ];
}

type Row = readonly [name: QueueSettingName, text: string];

export function QueueSettings(queue: QueueDescription): VNode {
  const menu = menuColumn<Row>(
    ([name]) => name,
    ([name]) => actionsOf(queue, name),
  );
  return (
    <Card title="Settings" note={queue.altered && 'An override holds against createQueue.'}>
      <Table
        rows={Object.entries(settingTexts(queue)) as unknown as Row[]}
        columns={[
          {
            name: 'Name',
            kind: 'name',
            cell: ([name]) => (
              <>
                <code>{name}</code>
                <small class="wide">
                  {name === 'topics' ? 'Their records are the jobs.' : SETTINGS[name].meaning}
                </small>
              </>
            ),
          },
          {
            name: 'Value',
            kind: 'name',
            cell: ([name, text]) => (
              <>
                {text} {isAltered(queue, name) && <Badge tone="good">override</Badge>}
              </>
            ),
          },
          menu,
        ]}
        id={([name]) => name}
      />
    </Card>
  );
}
