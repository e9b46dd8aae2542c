import { leaderEpoch, NO_BROKER_EPOCH, nodeId, topicId } from '../../src/base/model/ids.ts';
import { fenceBrokers } from '../../src/core/controller/brokers/fence-brokers.ts';
import { type BrokerHeartbeat, heartbeat } from '../../src/core/controller/brokers/heartbeat.ts';
import {
  type BrokerRegistration,
  registerBroker,
} from '../../src/core/controller/brokers/register-broker.ts';
import type { WriteResult } from '../../src/core/coordinator/coordinator-runtime.ts';
import { bootstrapRecords } from '../../src/core/metadata/bootstrap-records.ts';
import {
  type BrokerImage,
  emptyImage,
  type MetadataImage,
  replay,
} from '../../src/core/metadata/image.ts';
import type { MetadataRecord } from '../../src/core/metadata/metadata-records.ts';
import { registrationOf } from './broker-registration.ts';

/**
 * The metadata of a cluster, and decisions that are carried out at once: each is an entry of its
 * own.
 */
export class ClusterMetadata {
  image: MetadataImage = emptyImage;
  /** How many topics there were of a name. */
  readonly #made = new Map<string, number>();

  /** A cluster that was just formed. */
  static formed(): ClusterMetadata {
    const cluster = new ClusterMetadata();
    cluster.write(bootstrapRecords('c', 'd'));
    return cluster;
  }

  write(records: readonly MetadataRecord[]): void {
    const { position } = this.image;
    for (const record of records) this.image = replay(this.image, record, position);
  }

  decide<Response>(
    decision: (image: MetadataImage, position: number) => WriteResult<MetadataRecord, Response>,
  ): Response {
    const { records, response } = decision(this.image, this.image.position);
    this.write(records);
    return response;
  }

  register(id: number, incarnation: string, more: Partial<BrokerRegistration> = {}, alive = false) {
    return this.decide((image, position) =>
      registerBroker(image, position, registrationOf(id, incarnation, more), alive),
    );
  }

  /** From the newest incarnation of a broker, which knows of everything. */
  heartbeat(id: number, more: Partial<BrokerHeartbeat> = {}) {
    return this.decide((image) =>
      heartbeat(image, {
        nodeId: nodeId(id),
        brokerEpoch: image.brokers.get(nodeId(id))?.brokerEpoch ?? NO_BROKER_EPOCH,
        currentPosition: image.position,
        wantsFence: false,
        wantsShutdown: false,
        damaged: [],
        ...more,
      }),
    );
  }

  fence(...ids: number[]) {
    return this.decide((image) => fenceBrokers(image, ids.map(nodeId)));
  }

  /** Makes a topic; for each partition its replicas, all in sync, led by the first. */
  topic(name: string, ...partitions: number[][]): void {
    const made = this.#made.get(name) ?? 0;
    this.#made.set(name, made + 1);
    const id = topicId(`${name}${made || ''}`.padEnd(22, 'w'));
    this.write([
      { type: 'topic', topicId: id, name },
      ...partitions.map((replicas, index): MetadataRecord => {
        const nodes = replicas.map(nodeId);
        const start = { leader: nodes[0]!, leaderEpoch: leaderEpoch(0), partitionEpoch: 0 };
        const still = { eligible: [], adding: [], removing: [] };
        return {
          type: 'partition',
          topicId: id,
          index,
          replicas: nodes,
          isr: nodes,
          ...still,
          ...start,
        };
      }),
    ]);
  }

  broker(id: number): BrokerImage {
    return this.image.brokers.get(nodeId(id))!;
  }

  /** All partitions of all topics: leader and leader epoch. */
  get leaders(): string[] {
    return [...this.image.topics.values()].flatMap(({ partitions }) =>
      partitions.map(({ leader, leaderEpoch: epoch }) => `${leader ?? 'none'}@${epoch}`),
    );
  }
}
