import type { VNode } from 'preact';
import { counted } from '../../../base/model/quantities.ts';
import type { QuorumDescription, QuorumMember } from '../../../client/api/admin-quorum.ts';
import type { BrokerRow, PartitionState } from '../api.ts';
import { ActionMenu, menuColumn } from './actions.tsx';
import { Backlogs, failingOf } from './backlogs.tsx';
import { BrokerBadge, brokerActions, isUp } from './broker.tsx';
import { Chart } from './chart.tsx';
import { partitionColumns, partitionMenu, topicColumn, usageStats } from './columns.tsx';
import { Badge, Card, Missing, Notice, Scope, Stats, Title } from './components.tsx';
import { Show, useCall } from './data.tsx';
import { Events } from './events.tsx';
import { age, count, rate, UNKNOWN } from './format.ts';
import { direct } from './forms.tsx';
import { Moves, rebalance } from './moves.tsx';
import { Problems, Verdict } from './problems.tsx';
import { href } from './route.ts';
import { type Column, numbers, Table, wide } from './table.tsx';

const clusterActions = [
  rebalance,
  direct('Elect preferred leaders', 'electPreferred'),
  direct('Upgrade metadata version', 'upgradeCluster'),
];

export function ClusterPage(): VNode {
  const loaded = useCall('cluster', {});
  // Calls of their own: without a majority they take long.
  const health = useCall('health', {});
  const quorum = useCall('quorum', {});
  const oldest = useCall('transactions', {}).data?.oldest;
  const failing = failingOf(useCall('queues', {}).data ?? []);
  const groups = useCall('groups', {}).data?.groups ?? [];
  return (
    <>
      <Title
        text="Cluster"
        badge={
          health.data &&
          !health.error && <Verdict {...health.data} failingQueues={failing.length} />
        }
      >
        <code class="note wide">{loaded.data?.clusterId}</code>
        <ActionMenu of="the cluster" actions={clusterActions} />
      </Title>
      <Show loaded={loaded}>
        {(cluster) => (
          <>
            {health.error === undefined
              ? health.data && <Problems {...health.data} />
              : !loaded.error && <Notice tone="bad">Health is unknown: {health.error}</Notice>}
            {cluster.blockedCount > 0 && (
              <Notice tone="bad">
                Writes with acks=all wait in {count(cluster.blockedCount)} of{' '}
                {counted(cluster.partitionCount, 'partition')}.
              </Notice>
            )}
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
            <Backlogs failing={failing} groups={groups} />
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
  topicColumn('partitions'),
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
