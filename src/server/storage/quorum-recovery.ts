import type { Env } from '../../base/env/ports.ts';
import { leaderEpoch, type NodeId, partitionName } from '../../base/model/ids.ts';
import {
  type RecoveryKind,
  recoveredClusterId,
  recoveryKindOf,
} from '../../base/rpc/recovered-cluster-id.ts';
import { silentLogger } from '../../base/telemetry/logger.ts';
import { logChecksums } from '../../core/controller/log-checksums.ts';
import { encodedRecords, replayEncoded } from '../../core/controller/metadata-replica.ts';
import { recoverImage } from '../../core/controller/recover-image.ts';
import { readIdentity } from '../../core/log/disk/identity.ts';
import { emptyImage, type MetadataImage, topicsByName } from '../../core/metadata/image.ts';
import { EPOCH_GAP, POSITION_GAP } from '../../core/metadata/recovery-gaps.ts';
import { encodeSnapshot } from '../../core/quorum/peers/snapshot-chunks.ts';
import { type Configuration, isVoter, type Member } from '../../core/raft/configuration.ts';
import type { Position } from '../../core/raft/entry.ts';
import { controllerFeatures } from '../../features/controller-features.ts';
import { DataDirectory } from './data-directory.ts';

/** What a stopped node knows. An operator compares these to choose the node to recover. */
export interface SurvivorReport {
  readonly nodeId: NodeId;
  readonly clusterId: string;
  /** The end of its metadata log. */
  readonly last: Position;
  readonly voterIds: readonly NodeId[];
  readonly otherBrokerIds: readonly NodeId[];
  /** Names of partitions, by the state of this node's replica. */
  readonly partitions: Readonly<Record<'inSync' | 'behind' | 'elsewhere', readonly string[]>>;
}

/**
 * The data directory of a stopped node whose cluster has lost the majority of its voters.
 *
 * `recover` and `rejoin` make two atomic writes: the new cluster id, then a snapshot in place of
 * the metadata log. After a crash between them, a voter refuses to start (`checkRecoveryEnded`),
 * and the command can be repeated. Neither touches the records.
 */
export class SurvivingNode {
  readonly #data: DataDirectory;
  readonly #env: Env;
  readonly #self: Member;
  /** Includes entries that may not have been committed: the node cannot tell any more. */
  readonly #image: MetadataImage;

  private constructor(data: DataDirectory, env: Env) {
    const { quorum, identity } = data;
    this.#data = data;
    this.#env = env;
    this.#self = { id: identity.nodeId, directoryId: identity.directoryId };
    this.#image = replayEncoded(
      emptyImage,
      quorum.storedRecords(),
      quorum.storage.hardState.last.index,
    );
  }

  /**
   * Locks the directory while `work` runs.
   *
   * @throws Error if the node runs, or the folder has no sound metadata
   */
  static async use<T>(
    path: string,
    env: Env,
    work: (node: SurvivingNode) => Promise<T>,
  ): Promise<T> {
    const identity = await readIdentity(path, env.files);
    const unfit = `${path} holds no metadata of a cluster; give the data directory of a node that has served`;
    if (identity === undefined) throw new Error(unfit);
    const { nodeId } = identity;
    const options = {
      path,
      nodeId,
      clusterId: '',
      hasPeers: true,
      settings: new Map(),
      ioThreads: 1,
    };
    // The quorum is never started, so its failures come as rejections.
    const data = await DataDirectory.open(options, env, silentLogger, () => {});
    try {
      const survivor = new SurvivingNode(data, env);
      if (survivor.#image.cluster === null) throw new Error(unfit);
      return await work(survivor);
    } finally {
      await data.close();
    }
  }

  get report(): SurvivorReport {
    const { quorum } = this.#data;
    const { id } = this.#self;
    const partitions = {
      inSync: [] as string[],
      behind: [] as string[],
      elsewhere: [] as string[],
    };
    for (const topic of topicsByName(this.#image)) {
      for (const [partition, { replicas, isr, eligible }] of topic.partitions.entries()) {
        const isSafe = isr.includes(id) || eligible.includes(id);
        const state = isSafe ? 'inSync' : replicas.includes(id) ? 'behind' : 'elsewhere';
        partitions[state].push(partitionName({ topic: topic.name, partition }));
      }
    }
    const brokerIds = [...this.#image.brokers.values()].map(({ nodeId }) => nodeId);
    return {
      nodeId: id,
      clusterId: this.#image.cluster!.clusterId,
      last: quorum.storage.hardState.last,
      voterIds: quorum.storedMembers.voters.map((voter) => voter.id),
      otherBrokerIds: brokerIds.filter((other) => other !== id).sort((a, b) => a - b),
      partitions,
    };
  }

  /** A sole voter is a majority by itself, and needs no recovery. */
  get isOnlyVoter(): boolean {
    const members = this.#data.quorum.storedMembers;
    return members.voters.length === 1 && isVoter(members, this.#self);
  }

  /** Makes this node the only voter. Returns the new id of the cluster. */
  async recover(kind: RecoveryKind = 'successor'): Promise<string> {
    const { epoch, last } = this.#data.quorum.storage.hardState;
    // Broker epochs are positions, so they skip the gap, too. Nodes that rejoin end before the
    // snapshot, so Raft replaces their whole log.
    const at = { index: last.index + POSITION_GAP, epoch: leaderEpoch(epoch + EPOCH_GAP) };
    const image = recoverImage(controllerFeatures, this.#image, this.#self.id, at.index);
    const cluster = image.cluster!;
    const clusterId = recoveredClusterId(cluster.clusterId, kind, this.#env.random);
    const members = { voters: [this.#self], learners: [] };
    const records = [...encodedRecords({ ...image, cluster: { ...cluster, clusterId } })];
    // No other log reaches this snapshot, so its checksum may begin anew.
    records.push(logChecksums.toRecord(0));
    await this.#store(clusterId, records, at, members);
    return clusterId;
  }

  /** @throws Error unless that cluster was recovered from the cluster of this node */
  checkSuccessor(clusterId: string): void {
    const own = this.#image.cluster!.clusterId;
    if (recoveryKindOf(clusterId, own) !== undefined) return;
    const node = `node ${this.#self.id}`;
    throw new Error(
      clusterId === own
        ? `${node} already belongs to cluster ${own}; if that has lost its majority, give the new id that "varve quorum recover" printed`
        : `cluster ${clusterId} was not recovered from ${own}, the cluster of ${node}; give the id that "varve quorum recover" printed`,
    );
  }

  /** Lets this node join the recovered cluster with its replicas, as an observer. */
  async rejoin(clusterId: string): Promise<void> {
    this.checkSuccessor(clusterId);
    const { last } = this.#data.quorum.storage.hardState;
    // Without this, two old voters would elect each other under the new cluster id.
    const voters = this.#data.quorum.storedMembers.voters.filter(({ id }) => id !== this.#self.id);
    const records = [...encodedRecords(this.#image)];
    await this.#store(clusterId, records, last, { voters, learners: [this.#self] });
  }

  async #store(
    clusterId: string,
    records: readonly Uint8Array[],
    last: Position,
    configuration: Configuration,
  ): Promise<void> {
    const { storage } = this.#data.quorum;
    const { index, epoch } = last;
    const chunks = encodeSnapshot({ lastIndex: index, epoch, records });
    await this.#data.nameCluster(clusterId);
    await storage.write({
      hardState: epoch > storage.hardState.epoch ? { epoch, votedFor: null } : null,
      truncateFrom: null,
      entries: [],
      snapshot: { meta: { last, configuration, configurationIndex: index }, chunks, records },
    });
  }
}
