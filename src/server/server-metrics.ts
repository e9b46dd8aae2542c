import { ailments } from '../base/model/ailments.ts';
import { type Metrics, readGauge, readGauges } from '../base/telemetry/metrics.ts';
import type { MetadataReplica } from '../core/controller/metadata-replica.ts';
import { fencedBrokers } from '../core/metadata/image.ts';
import { countAilments, countLagging, countMoving } from '../core/metadata/partition-health.ts';
import type { RaftStorage } from '../core/quorum/storage/raft-storage.ts';
import { SERVER_VERSION } from './version.ts';
import type { NodeBroker } from './wiring/node-broker.ts';

export interface MeteredNode {
  readonly nodeId: number;
  isReady(): boolean;
  /** Open connections by the kind of listener. */
  connections(): Readonly<Record<string, number>>;
}

/** Gauges that a node has from its first moment: a start can wait for other nodes for ever. */
export function registerNodeMetrics(metrics: Metrics, node: MeteredNode): void {
  metrics
    .gauge('varve_server_info', 'Always 1. The labels describe the node.', ['node_id', 'version'])
    .labels(`${node.nodeId}`, SERVER_VERSION)
    .set(1);
  readGauge(metrics, 'varve_server_ready', '1 if /readyz succeeds.', node.isReady);
  readGauges(metrics, 'varve_server_connections', 'Open connections.', 'kind', node.connections);
}

/** The metadata quorum as this node sees it. */
export function registerQuorumMetrics(
  metrics: Metrics,
  replica: MetadataReplica,
  storage: RaftStorage,
): void {
  const gauge = readGauge.bind(null, metrics);
  gauge('varve_quorum_has_leader', '1 if a leader is known.', () => replica.leaderId !== null);
  gauge('varve_quorum_is_leader', '1 on the active controller.', () => replica.runtime !== null);
  gauge('varve_quorum_epoch', 'Rises with each election.', () => storage.hardState.epoch);
  gauge('varve_quorum_position', 'End of the applied metadata log.', () => replica.position);
  gauge('varve_quorum_voters', 'Voters, also those that are down.', () => replica.voters.length);
}

/** Gauges of a broker that has come into service. */
export function registerBrokerMetrics(metrics: Metrics, broker: NodeBroker): void {
  const gauge = readGauge.bind(null, metrics);
  gauge('varve_broker_topics', 'Topics of the cluster.', () => broker.image.topicIds.size);
  gauge('varve_broker_leader_partitions', 'Partitions that it leads.', () => broker.leaderCount);
  gauge('varve_broker_lagging_replicas', 'Replicas here that are not in sync.', () =>
    countLagging(broker.image, broker.nodeId),
  );
  gauge(
    'varve_broker_moving_partitions',
    'Partitions of the cluster that a reassignment or drain is moving.',
    () => countMoving(broker.image),
  );
  const fenced = (): number => fencedBrokers(broker.image).length;
  gauge('varve_broker_fenced_brokers', 'Brokers of the cluster that are out of service.', fenced);
  const help = `Partitions of the cluster, as this broker knows them, that are ${ailments.join(', ')}.`;
  readGauges(metrics, 'varve_broker_ailing_partitions', help, 'problem', () =>
    countAilments(broker.image),
  );
}
