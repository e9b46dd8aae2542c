import type { VNode } from 'preact';
import type { QuorumDescription, QuorumMember } from '../../client/api/admin-quorum.ts';
import { counted } from '../../model/quantities.ts';
import type { BrokerRow, ClusterView, PartitionState } from '../api.ts';
import { ActionMenu, menuColumn } from './actions.tsx';
import { BrokerBadge, brokerActions, isUp } from './broker.tsx';
import { Chart } from './chart.tsx';
import { partitionColumns, partitionMenu, topicColumn, usageStats } from './columns.tsx';
import { Show, useCall } from './data.tsx';
import { Events } from './events.tsx';
import { age, capital, count, rate, UNKNOWN } from './format.ts';
import { direct } from './forms.tsx';
import { Moves, rebalance } from './moves.tsx';
import { Badge, Card, Health, Missing, Notice, Scope, Stats, Title } from './parts.tsx';
import { href } from './route.ts';
import { type Column, numbers, Table, wide } from './table.tsx';

const clusterActions = [
  rebalance,
  direct('Elect preferred leaders', 'electPreferred'),
  direct('Upgrade metadata version', 'upgradeCluster'),
];

export function ClusterPage(): VNode {
  const loaded = useCall('cluster', {});
  // A call of its own: without a majority it takes long.
  const quorum = useCall('quorum', {});
  const oldest = useCall('transactions', {}).data?.oldest;
  return (
    <>
      <Title
        text="Cluster"
        badge={
          loaded.data &&
          !loaded.error && <Verdict {...loaded.data} isHeldBack={oldest?.isOverdue ?? false} />
        }
      >
        <code class="note wide">{loaded.data?.clusterId}</code>
        <ActionMenu of="the cluster" actions={clusterActions} />
      </Title>
      <Show loaded={loaded}>
        {(cluster) => (
          <>
            {oldest?.isOverdue && (
              <Notice tone="bad">
                An overdue transaction has held back the readers of {oldest.partition} for{' '}
                {age(oldest.ageMs)}. <a href={href('transactions')}>Show transactions</a>
              </Notice>
            )}
            {cluster.blockedCount > 0 && (
              <Notice tone="bad">
                Writes with acks=all wait in {count(cluster.blockedCount)} of{' '}
                {counted(cluster.partitionCount, 'partition')}.
              </Notice>
            )}
            {cluster.fewCopies !== '' && (
              <Notice tone="warn">
                A single copy, or fewer than the rest of the topic: {cluster.fewCopies}.
              </Notice>
            )}
            {cluster.upgrade !== '' && <Notice tone="warn">{capital(cluster.upgrade)}.</Notice>}
            <Scope
              isPartial={cluster.isPartial}
              denied={quorum.isDenied && 'Events and the quorum'}
            />
            <Missing count={cluster.missing} />
            <Stats
              of={{
                Brokers: `${cluster.brokers.filter(isUp).length} of ${cluster.brokers.length}`,
                [cluster.isPartial ? 'Your topics' : 'Topics']: count(cluster.topicCount),
                [cluster.isPartial ? 'Your partitions' : 'Partitions']: count(
                  cluster.partitionCount,
                ),
                ...usageStats(cluster),
                ...(oldest && { 'Oldest transaction': age(oldest.ageMs) }),
              }}
            />
            <Chart title="Incoming messages" series={cluster.rates} format={rate} />
            <Card title="Brokers" note={`Metadata version ${cluster.metadataVersion ?? UNKNOWN}`}>
              <Table rows={cluster.brokers} columns={brokerColumns} id={(row) => row.nodeId} />
            </Card>
            {cluster.moves.count > 0 && <Moves {...cluster.moves} />}
            {cluster.troubledCount > 0 && (
              <Card
                title="Partitions with problems"
                note={`${count(cluster.troubledCount)} in all, internal topics last`}
              >
                <Table
                  rows={cluster.troubled}
                  columns={troubledColumns}
                  id={(row) => `${row.topic}-${row.partition}`}
                  pageSize={10}
                />
              </Card>
            )}
            <Events isStale={cluster.controllerId < 0} />
            {!quorum.isDenied && !loaded.error && (
              <Show loaded={quorum}>{(known) => <Quorum {...known} />}</Show>
            )}
          </>
        )}
      </Show>
    </>
  );
}

function Verdict({
  controllerId,
  problem,
  partitionCount,
  brokers,
  isHeldBack,
  isPartial,
}: ClusterView & { isHeldBack: boolean }): VNode {
  if (controllerId < 0) return <Badge tone="bad">No controller</Badge>;
  const isShort = problem === null && !brokers.every(isUp);
  if (problem === null && !isShort && isHeldBack)
    return <Badge tone="warn">Transaction overdue</Badge>;
  if (problem === null && !isShort && isPartial)
    return <Badge tone="good">Your topics are healthy</Badge>;
  return isShort ? (
    <Badge tone="warn">Broker down</Badge>
  ) : (
    <Health {...{ problem, partitionCount }} />
  );
}

const brokerColumns: readonly Column<BrokerRow>[] = [
  {
    name: 'Broker',
    value: (row) => row.nodeId,
    cell: ({ nodeId }) => <a href={href('broker', { name: `${nodeId}` })}>Broker {nodeId}</a>,
  },
  {
    name: 'Status',
    cell: (row) => <BrokerBadge {...row} />,
  },
  wide({ name: 'Address', cell: (row) => <code>{row.address}</code> }),
  wide({ name: 'Rack', value: (row) => row.rack || UNKNOWN }),
  wide({ name: 'Version', value: (row) => row.version ?? UNKNOWN }),
  wide(numbers('Highest level', (row) => row.maxLevel)),
  numbers('Leaders', (row) => row.leaders),
  wide(numbers('Replicas', (row) => row.replicas)),
  numbers('Out of sync', (row) => row.outOfSync),
  menuColumn((row) => `broker ${row.nodeId}`, brokerActions),
];

const troubledColumns: readonly Column<PartitionState>[] = [
  topicColumn,
  ...partitionColumns,
  partitionMenu,
];

function Quorum({ leaderId, leaderEpoch, commitIndex, members }: QuorumDescription): VNode {
  const columns: Column<QuorumMember>[] = [
    { name: 'Node', value: (row) => `Node ${row.nodeId}` },
    { name: 'Role', value: (row) => (row.nodeId === leaderId ? 'controller' : row.role) },
    {
      name: 'Status',
      cell: ({ heardOf }) => {
        if (leaderId < 0) return UNKNOWN;
        return heardOf ? <Badge tone="good">Answers</Badge> : <Badge tone="bad">Silent</Badge>;
      },
    },
    wide(numbers('Last entry', (row) => row.matchIndex)),
    numbers('Lag', (row) => row.lag),
    menuColumn(
      (row) => `node ${row.nodeId}`,
      ({ nodeId, role }) => [
        role === 'observer' && direct('Make voter', 'addVoter', { nodeId }),
        role === 'voter' &&
          nodeId !== leaderId &&
          direct('Make controller', 'transferLeadership', { nodeId }),
        direct('Remove from quorum', 'removeVoter', { nodeId }),
      ],
    ),
  ];
  return (
    <Card
      title="Quorum"
      note={`Epoch ${count(leaderEpoch)} · ${count(commitIndex)} entries committed`}
    >
      <Table rows={members} columns={columns} id={(row) => row.nodeId} />
    </Card>
  );
}
