import type { VNode } from 'preact';
import type { GroupMember, GroupPartition } from '../../../client/api/admin-groups.ts';
import type { GroupRow, GroupView } from '../api.ts';
import { ActionButton, ActionMenu } from './actions.tsx';
import { Chart } from './chart.tsx';
import { topicColumn } from './columns.tsx';
import { Badge, Card, Missing, OffsetLink, Stats, Title, Warnings } from './components.tsx';
import { Show, useCall } from './data.tsx';
import { EventTable } from './events.tsx';
import { atLeast, count, someOf, timeInSeconds, UNKNOWN } from './format.ts';
import { groupActions, resetOffsets } from './forms.tsx';
import { href } from './route.ts';
import { type Column, FilteredTable, numbers, Table, wide } from './table.tsx';

function State({ state }: { state: string }): VNode {
  if (state === 'Empty') return <Badge>{state}</Badge>;
  return <Badge tone={state === 'Stable' ? 'good' : 'warn'}>{state}</Badge>;
}

export const groupColumns: readonly Column<GroupRow>[] = [
  {
    name: 'Name',
    kind: 'name',
    value: (row) => row.groupId,
    cell: ({ groupId }) => <a href={href('group', { name: groupId })}>{groupId}</a>,
  },
  { name: 'State', value: (row) => row.state, cell: (row) => <State state={row.state} /> },
  wide({ name: 'Topics', kind: 'name', value: (row) => someOf(row.topics) }),
  wide({ name: 'Coordinator', value: (row) => `Broker ${row.coordinatorId}` }),
  wide(numbers('Members', (row) => row.memberCount)),
  { ...numbers('Total lag', (row) => row.lag), cell: (row) => atLeast(count(row.lag), row) },
];

/** All groups, or those that read a topic. */
export function GroupList({ topic }: { topic?: string }): VNode {
  const loaded = useCall('groups', {});
  return (
    <Show loaded={loaded}>
      {({ groups, warnings }) => (
        <>
          <Warnings of={warnings} />
          <FilteredTable
            title="Consumer groups"
            rows={groups.filter(({ topics }) => topic === undefined || topics.includes(topic))}
            columns={groupColumns}
            id={(row) => row.groupId}
            empty={
              warnings.length > 0
                ? 'The brokers that answer have none.'
                : 'No groups that you may see. A group appears when its first consumer joins.'
            }
          />
        </>
      )}
    </Show>
  );
}

export const GroupsPage = (): VNode => (
  <>
    <Title text="Groups" />
    <GroupList />
  </>
);

const memberColumns: readonly Column<GroupMember>[] = [
  {
    name: 'Member',
    kind: 'name',
    value: (row) => row.memberId,
    cell: (row) => (
      <>
        <code>{row.memberId}</code>
        <small>{row.instanceId}</small>
      </>
    ),
  },
  wide({ name: 'Client', kind: 'name', value: (row) => row.clientId || UNKNOWN }),
  { name: 'Host', value: (row) => row.host },
  numbers('Partitions', (row) => row.partitions.length),
];

const offsetColumns: readonly Column<GroupPartition>[] = [
  topicColumn(),
  { name: 'Partition', value: (row) => row.partition },
  wide({
    name: 'Member',
    kind: 'name',
    value: (row) => row.memberId,
    cell: (row) => <code>{row.memberId || UNKNOWN}</code>,
  }),
  wide({ name: 'Last commit', value: (row) => timeInSeconds(row.committedMs) }),
  { ...numbers('Offset', (row) => row.offset), cell: (row) => <OffsetLink {...row} /> },
  wide(numbers('End', (row) => row.endOffset)),
  numbers('Lag', (row) => row.lag),
];

export function GroupPage({ name }: { name: string }): VNode {
  const loaded = useCall('group', { group: name });
  const { data, error } = loaded;
  return (
    <>
      <Title above="Groups" text={name} badge={data && !error && <State state={data.state} />}>
        {data && <ActionButton action={resetOffsets(data)} />}
        {data && <ActionMenu of="the group" actions={groupActions(data)} />}
      </Title>
      <Show loaded={loaded}>{(group) => <Group {...group} />}</Show>
    </>
  );
}

const Group = ({ lag, missing, lags, members, partitions, type, history }: GroupView): VNode => (
  <>
    <Missing count={missing} of="The lag lacks" />
    <Stats
      of={{
        Lag: atLeast(count(lag), { missing }),
        Members: count(members.length),
        Partitions: count(partitions.length),
        Protocol: type,
      }}
    />
    <Chart title="Lag over time" series={lags} format={count} />
    <Card title="Members">
      <Table
        rows={members}
        columns={memberColumns}
        id={(row) => row.memberId}
        empty="No consumer is connected."
        pageSize={10}
      />
    </Card>
    <Card title="Offsets">
      <Table
        rows={partitions}
        columns={offsetColumns}
        id={(row) => `${row.topic}-${row.partition}`}
        empty="The group has committed no offsets."
      />
    </Card>
    {history && (
      <Card title="Latest events" note={`Since ${timeInSeconds(history.sinceMs)}`}>
        <EventTable events={history.events} empty="No member or offset has changed." />
      </Card>
    )}
  </>
);
