import type { RefObject, VNode } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import type { ConfigEntry } from '../../../client/api/admin-configs.ts';
import type { DeletedTopicListing } from '../../../client/api/admin-topics.ts';
import type { ChangeName, GroupView, PartitionState, TopicView } from '../api.ts';
import { go, type Params } from './route.ts';

/** A change as the page offers it. */
export interface Action {
  readonly label: string;
  readonly change: ChangeName;
  /** The form, for the values entered so far. Without one the preview comes at once. */
  readonly form?: (values: Params) => VNode;
  input(values: Params): unknown;
  readonly after?: (values: Params) => void;
}

/** An action that needs no form. */
export const direct = (label: string, change: ChangeName, input: unknown = {}): Action => ({
  label,
  change,
  input: () => input,
});

interface FieldProps {
  readonly label: string;
  readonly name: string;
  readonly type?: 'text' | 'search' | 'number' | 'datetime-local';
  readonly initial?: string | number | undefined;
  /** What an empty field means. A field without it must be filled. */
  readonly blank?: string;
}

export const Field = ({ label, name, type = 'text', initial = '', blank }: FieldProps): VNode => (
  <label>
    {label}
    <input
      {...{ name, type: type as 'text' }}
      defaultValue={`${initial}`}
      placeholder={blank}
      required={blank === undefined}
      step={1}
      autocomplete="off"
      autocapitalize="off"
      spellcheck={false}
    />
  </label>
);

/** One that is off keeps its text, but gives no value. */
const Lines = ({ label, name, blank, isOff = false }: FieldProps & { isOff?: boolean }): VNode => (
  <label>
    {label}
    <textarea name={name} rows={3} placeholder={blank} disabled={isOff} spellcheck={false} />
  </label>
);

type Options = readonly (readonly [value: string, text: string])[];

/**
 * Chooses an option once, so that a refresh of the page does not undo what the user has chosen
 * since.
 */
function useInitial(initial: string | undefined): RefObject<HTMLSelectElement | null> {
  const select = useRef<HTMLSelectElement>(null);
  useLayoutEffect(() => {
    if (initial !== undefined) select.current!.value = initial;
  }, []);
  return select;
}

export const Choice = ({
  label,
  name,
  options,
  value,
  initial,
}: {
  label: string;
  name: string;
  options: Options;
  value?: string;
  initial?: string | undefined;
}): VNode => (
  <label>
    {label}
    <select name={name} aria-label={label} value={value} ref={useInitial(initial)}>
      {options.map(([value, text]) => (
        <option key={value} value={value}>
          {text}
        </option>
      ))}
    </select>
  </label>
);

/** The field that a choice of `offset` or `time` needs. */
export const PositionField = ({
  kind,
  initial = {},
}: {
  kind: string | undefined;
  initial?: Params;
}): VNode => (
  <>
    {kind === 'offset' && (
      <Field label="Offset" name="offset" type="number" initial={initial['offset']} />
    )}
    {kind === 'time' && (
      <Field
        label={`Time in ${Intl.DateTimeFormat().resolvedOptions().timeZone}`}
        name="time"
        type="datetime-local"
        initial={initial['time']}
      />
    )}
  </>
);

export function positionOf({
  offset,
  time,
}: Params): { offset: number } | { timestampMs: number } | undefined {
  if (offset) return { offset: Number(offset) };
  return time ? { timestampMs: new Date(time).getTime() } : undefined;
}

export const numberOf = (text: string | undefined): number | undefined =>
  text ? Number(text) : undefined;

const pairsOf = (lines = ''): string[][] =>
  lines
    .split(/\r?\n/)
    .filter((line) => line.trim() !== '')
    .map((line) => {
      const pair = /^([^=]+)=(.*)$/s.exec(line);
      if (pair === null) throw new Error(`Write the line "${line}" as NAME=VALUE.`);
      return [pair[1]!.trim(), pair[2]!];
    });

export const createTopic: Action = {
  label: 'Create topic',
  change: 'createTopic',
  form: () => (
    <>
      <Field label="Name" name="topic" />
      <Field label="Partitions" name="partitions" type="number" blank="Cluster default" />
      <Field label="Replication factor" name="factor" type="number" blank="Cluster default" />
      <Lines label="Settings" name="settings" blank="One per line, such as retention.ms=30d" />
    </>
  ),
  input: ({ topic, partitions, factor, settings }) => ({
    topic,
    partitions: numberOf(partitions),
    replicationFactor: numberOf(factor),
    settings: pairsOf(settings),
  }),
  after: ({ topic }) => go('topic', { name: topic! }),
};

export const produce = (topic: string): Action => ({
  label: 'Send message',
  change: 'produce',
  form: ({ tombstone }) => (
    <>
      <Field label="Key" name="key" blank="None" />
      <Lines label="Value" name="value" isOff={tombstone !== undefined} />
      <label class="check">
        <input type="checkbox" name="tombstone" /> Send a tombstone
      </label>
      <Lines label="Headers" name="headers" blank="One NAME=VALUE per line" />
      <Field label="Partition" name="partition" type="number" blank="Chosen by the key" />
    </>
  ),
  input: ({ key, value, headers, partition }) => ({
    topic,
    key: key || undefined,
    value: value ?? null,
    headers: pairsOf(headers),
    partition: numberOf(partition),
  }),
});

export const topicActions = ({
  name: topic,
  partitionCount,
  replicationFactor,
}: TopicView): Action[] => [
  {
    label: 'Add partitions',
    change: 'addPartitions',
    form: () => (
      <Field label="Partitions in total" name="total" type="number" initial={partitionCount + 1} />
    ),
    input: ({ total }) => ({ topic, partitions: numberOf(total) }),
  },
  {
    label: 'Change replication factor',
    change: 'setReplicationFactor',
    form: () => (
      <Field
        label="Replicas of each partition"
        name="factor"
        type="number"
        initial={replicationFactor}
      />
    ),
    input: ({ factor }) => ({ topic, replicationFactor: numberOf(factor) }),
  },
  { ...direct('Delete topic', 'deleteTopic', { topic }), after: () => go('topics') },
];

export const deletedTopicActions = ({ name: topic, topicId }: DeletedTopicListing): Action[] => [
  {
    label: 'Undelete',
    change: 'undeleteTopic',
    form: () => <Field label="Name" name="newName" initial={topic} />,
    input: ({ newName }) => ({ topic, topicId, newName }),
  },
  direct('Purge', 'purgeTopic', { topic, topicId }),
];

export const editSetting = (topic: string, name: string, initial: string): Action => ({
  label: 'Change setting',
  change: 'setTopicSetting',
  form: () => <Field label={name} name="value" initial={initial} blank="" />,
  input: ({ value }) => ({ topic, name, value }),
});

export const editBrokerSetting = (
  nodeId: number,
  { name, value: initial, source }: Pick<ConfigEntry, 'name' | 'value' | 'source'>,
): Action => ({
  label: 'Change setting',
  change: 'setBrokerSetting',
  form: () => (
    <>
      <Field label={name} name="value" initial={initial} blank="" />
      <Choice
        label="Applies to"
        name="node"
        options={[
          // A change for all brokers would not reach one that has its own value.
          ...(source === 'node' ? [] : [['', 'All brokers'] as const]),
          [`${nodeId}`, `Broker ${nodeId}`],
        ]}
      />
    </>
  ),
  input: ({ value, node }) => ({ nodeId: numberOf(node), name, value }),
});

export function partitionActions(state: PartitionState): (Action | false)[] {
  const { topic, partition, leaderId, replicaIds, addingIds, removingIds } = state;
  const place = { topic, partition };
  return [
    {
      label: 'Move replicas',
      change: 'reassign',
      form: () => (
        <Field
          label="Brokers, the preferred leader first"
          name="ids"
          initial={replicaIds.filter((id) => !removingIds.includes(id)).join(', ')}
        />
      ),
      input: ({ ids = '' }) => ({
        ...place,
        replicaIds: ids.split(',').map((id) => numberOf(id.trim())),
      }),
    },
    addingIds.length + removingIds.length > 0 &&
      direct('Cancel move', 'reassign', { ...place, replicaIds: [] }),
    leaderId >= 0 &&
      leaderId !== replicaIds[0] &&
      direct('Elect preferred leader', 'electPreferred', place),
    (leaderId < 0 || state.problem === 'waiting') &&
      direct('Elect unclean leader', 'electUnclean', place),
    leaderId < 0 && direct('Recreate', 'recreatePartition', place),
  ];
}

const topicsOf = ({ partitions }: GroupView): Options => [
  ...new Map(partitions.map(({ topic }) => [topic, topic])),
];

const TARGETS = {
  earliest: 'The oldest message',
  latest: 'The end',
  time: 'A time',
  offset: 'An offset',
};

export const resetOffsets = (group: GroupView): Action => ({
  label: 'Reset offsets',
  change: 'resetOffsets',
  form: ({ topic, to }) => (
    <>
      <Choice
        label="Topic"
        name="topic"
        options={[['', 'All topics of the group'], ...topicsOf(group)]}
      />
      {topic ? <Field label="Partition" name="partition" type="number" blank="All" /> : null}
      <Choice label="Continue at" name="to" options={Object.entries(TARGETS)} />
      <PositionField kind={to} />
    </>
  ),
  input: ({ topic, partition, to, ...position }) => ({
    group: group.groupId,
    topic: topic || undefined,
    partition: numberOf(partition),
    to: positionOf(position) ?? to,
  }),
});

export const groupActions = (group: GroupView): Action[] => [
  {
    label: 'Delete offsets',
    change: 'deleteOffsets',
    form: () => <Choice label="Topic" name="topic" options={topicsOf(group)} />,
    input: ({ topic }) => ({ group: group.groupId, topic }),
  },
  { ...direct('Delete group', 'deleteGroup', { group: group.groupId }), after: () => go('groups') },
];
