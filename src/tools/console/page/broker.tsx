import type { VNode } from 'preact';
import type { ConfigEntry } from '../../../client/api/admin-configs.ts';
import type { BrokerRow, BrokerView, ReplicaRow } from '../api.ts';
import { ActionMenu, menuColumn } from './actions.tsx';
import { Chart } from './chart.tsx';
import { partitionColumns, partitionMenu, topicColumn } from './columns.tsx';
import { Badge, Card, Notice, Scope, Stats, Tabs, Title } from './components.tsx';
import { Show, useCall } from './data.tsx';
import { byteRate, count, size, UNKNOWN } from './format.ts';
import { type Action, direct, editBrokerSetting } from './forms.tsx';
import type { Params } from './route.ts';
import { SettingList } from './settings.tsx';
import { type Column, numbers, Table, wide } from './table.tsx';

const STATES = {
  'in service': ['good', 'Up'],
  draining: ['warn', 'Draining'],
  drained: ['warn', 'Drained'],
  answers: ['warn', 'Answers'],
  'no answer': ['bad', 'No answer'],
  down: ['bad', 'Down'],
} as const;

export const BrokerBadge = ({ state }: BrokerRow): VNode => (
  <Badge tone={STATES[state][0]}>{STATES[state][1]}</Badge>
);

export const isUp = ({ state }: BrokerRow): boolean => state !== 'down' && state !== 'no answer';

export const brokerActions = ({ nodeId, isInService }: BrokerRow): (Action | false)[] => [
  direct('Drain broker', 'drainBroker', { nodeId }),
  !isInService && direct('Replace lost disk', 'replaceBroker', { nodeId }),
  !isInService && direct('Remove broker', 'removeBroker', { nodeId }),
];

const TABS = { '': 'Overview', settings: 'Settings' };

export function BrokerPage({
  name,
  params: { tab = '' },
}: {
  name: string;
  params: Params;
}): VNode {
  const nodeId = Number(name);
  const loaded = useCall('broker', { nodeId });
  const { data, error } = loaded;
  return (
    <>
      <Title
        above="Cluster"
        text={`Broker ${name}`}
        badge={data && !error && <BrokerBadge {...data} />}
      >
        <code class="note wide">
          {data &&
            [data.address, data.rack, data.version && `v${data.version}`]
              .filter(Boolean)
              .join(' · ')}
        </code>
        {data && <ActionMenu of="the broker" actions={brokerActions(data)} />}
      </Title>
      <Tabs page="broker" name={name} tabs={TABS} current={tab} />
      {tab === 'settings' ? (
        <Settings nodeId={nodeId} />
      ) : (
        <Show loaded={loaded}>{(broker) => <Overview {...broker} />}</Show>
      )}
    </>
  );
}

const replicaColumns: readonly Column<ReplicaRow>[] = [
  topicColumn('partitions'),
  ...partitionColumns,
  wide(numbers('Size here', (row) => row.bytes, size)),
  partitionMenu,
];

function Overview({ warning, disk, incoming, outgoing, partitions, ...broker }: BrokerView): VNode {
  const { totalBytes = null, freeBytes = null, replicaBytes = null } = disk ?? {};
  const used = totalBytes && freeBytes !== null ? 1 - freeBytes / totalBytes : null;
  const empty = disk === null ? 'Not known.' : undefined;
  const isCut = partitions.length < broker.replicas;
  return (
    <>
      {warning !== '' && <Notice tone="warn">{warning}</Notice>}
      <Scope isPartial={broker.isPartial} denied={broker.isDenied && 'Disk and traffic'} />
      <Stats
        of={{
          Leaders: count(broker.leaders),
          Replicas: count(broker.replicas),
          'Out of sync': count(broker.outOfSync),
          ...(!broker.isDenied && {
            'Size of replicas': size(replicaBytes),
            'Disk free': size(freeBytes),
            'Disk used': used === null ? UNKNOWN : `${Math.round(used * 100)} %`,
          }),
        }}
      />
      {!broker.isDenied && (
        <div class="pair">
          <Chart title="From producers" series={incoming} format={byteRate} empty={empty} />
          <Chart title="To readers" series={outgoing} format={byteRate} empty={empty} />
        </div>
      )}
      <Card
        title="Partitions"
        note={
          isCut ? (
            `${count(partitions.length)} of ${count(broker.replicas)}`
          ) : (
            <code class="wide">{disk?.path}</code>
          )
        }
      >
        <Table
          rows={partitions}
          columns={replicaColumns}
          id={(row) => `${row.topic}-${row.partition}`}
          empty="It holds no partition that you may see."
          pageSize={20}
        />
      </Card>
    </>
  );
}

function Settings({ nodeId }: { nodeId: number }): VNode {
  const loaded = useCall('brokerSettings', { nodeId });
  const menu = menuColumn<ConfigEntry>(
    (row) => row.name,
    ({ name, value, source }) => [
      editBrokerSetting(nodeId, { name, value, source }),
      source === 'node' && direct('Remove override', 'setBrokerSetting', { nodeId, name }),
      source === 'cluster' && direct('Remove override', 'setBrokerSetting', { name }),
    ],
  );
  return <SettingList loaded={loaded} menu={menu} />;
}
