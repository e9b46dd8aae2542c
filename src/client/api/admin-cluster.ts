import type { CallOptions, ForceOption } from './calls.ts';

/** What a broker's version of Varve supports. */
export interface SupportedLevel {
  /** Id of the broker. */
  readonly nodeId: number;
  /** The broker's highest metadata.version. */
  readonly maxLevel: number;
}

/** How far an upgrade has come. */
export interface MetadataVersions {
  /** The metadata.version that the cluster uses. */
  readonly level: number;
  /** What each registered broker supports, including those that are down. */
  readonly brokers: readonly SupportedLevel[];
}

/** The version and the limits of a broker. */
export interface Capabilities {
  /** The version of Varve that it runs. */
  readonly serverVersion: string;
  /** The id that all nodes of the cluster share. */
  readonly clusterId: string;
  /** The `node.id` of the node. */
  readonly nodeId: number;
  /** The largest gRPC message that it takes. */
  readonly maxMessageBytes: number;
  /** The names of the optional parts of the API that it serves. */
  readonly features: readonly string[];
  /** How far an upgrade has come. */
  readonly metadataVersions?: MetadataVersions | undefined;
  /** How long a deleted topic can be undeleted; 0 if not at all. */
  readonly deletedRetentionMs?: number | undefined;
}

/** A broker and where clients reach it. */
export interface Broker {
  /** Id of the broker. */
  readonly nodeId: number;
  /** Host that clients connect to. */
  readonly host: string;
  /** Port of the gRPC API. */
  readonly port: number;
  /** Rack or zone of the broker; empty if not set. */
  readonly rack: string;
}

/** The brokers of a cluster, by its metadata. */
export interface ClusterDescription {
  /** The id that all nodes of the cluster share. */
  readonly clusterId: string;
  /** -1 if there is none at the moment. */
  readonly controllerId: number;
  /** The brokers in service. */
  readonly brokers: readonly Broker[];
  /** The brokers that are registered but down or still starting. */
  readonly fencedBrokers: readonly Broker[];
  /** Set while the cluster follows the backups of another one, and serves no clients. */
  readonly standby?: StandbyStatus | undefined;
}

/** How current a standby cluster is. */
export interface StandbyStatus {
  /** The moment of the last backup that it has applied, in ms since 1970; 0 for none. */
  readonly appliedMs: number;
  /** A higher age of that moment is a problem. */
  readonly maxAgeMs: number;
  /** Whether a promotion has begun. */
  readonly isPromoting: boolean;
}

/** A broker, by the metadata and by its own response. */
export interface SurveyedBroker extends Broker {
  /** By the metadata. */
  readonly isInService: boolean;
  /**
   * Whether the broker has not responded to this client, although the metadata list it as in
   * service.
   */
  readonly isSilent: boolean;
  /**
   * Whether the broker gets no new replicas, as after a drain. False without Describe on the
   * cluster.
   */
  readonly isCordoned: boolean;
  /** Its `broker.machine`. Missing if it is not known, and without Describe on the cluster. */
  readonly machine?: string;
  /** The broker's version of Varve. Undefined if it does not respond. */
  readonly version: string | undefined;
  /** The highest metadata.version that it knows. Undefined if no broker responds. */
  readonly maxLevel: number | undefined;
}

/** The brokers of a cluster, by its metadata and by their own responses. */
export interface ClusterSurvey {
  /** The id that all nodes of the cluster share. */
  readonly clusterId: string;
  /** -1 if none answers. */
  readonly controllerId: number;
  /**
   * No controller has confirmed the metadata. Leaders, in-sync replicas and `isInService` are then
   * the last known ones.
   */
  readonly isStale: boolean;
  /** The level that the cluster uses. Undefined if no broker responds. */
  readonly metadataVersion: number | undefined;
  /** Sorted by node id. */
  readonly brokers: readonly SurveyedBroker[];
  /** Set while the cluster follows the backups of another one, and serves no clients. */
  readonly standby?: StandbyStatus | undefined;
  /** The controller's view of the voters. Missing if the survey is stale, or from a node of 0.5.0. */
  readonly quorum?:
    | {
        /** The nodes that vote. */
        readonly voterIds: readonly number[];
        /** The voters and observers that have not answered the controller lately. */
        readonly unheardIds: readonly number[];
        /** The nodes whose vote was withdrawn, and waits for their new disk or for another node. */
        readonly vacantIds: readonly number[];
      }
    | undefined;
}

/** A replica on a broker. */
export interface ReplicaSize {
  /** Name of the topic. */
  readonly topic: string;
  /** Index of the partition. */
  readonly partition: number;
  /** Size of its segments, without indexes. */
  readonly sizeBytes: number;
}

/** What a broker holds and does. */
export interface DescribeBrokerResponse {
  /** The broker's id. */
  readonly nodeId: number;
  /** The broker's data directory. */
  readonly path: string;
  /** The size of the disk; -1 if not known. */
  readonly diskBytes: number;
  /** The free space on it; -1 if not known. */
  readonly freeBytes: number;
  /** The size of all its replicas, without indexes. */
  readonly replicaBytes: number;
  /** Bytes of batches that it has accepted from producers since it started. */
  readonly producedBytes: number;
  /** Bytes of batches that it has sent to readers since it started. */
  readonly fetchedBytes: number;
  /** The broker's replicas of the topics that the caller may describe. */
  readonly replicas: readonly ReplicaSize[];
  /** The URL at which its console listens. Absent if that is off. */
  readonly consoleUrl?: string | undefined;
}

/** The change of a leader or of a setting. */
export interface EventChange {
  /** The partition, as `TOPIC-N`, or the key of the setting. */
  readonly name: string;
  /** The id of the leader, or the value. Absent if there was none. */
  readonly before?: string | undefined;
  /** The new leader or value. Absent if there is none. */
  readonly after?: string | undefined;
}

/** A change that the controller has made. */
export interface ClusterEvent {
  /** Later events have higher ids. */
  readonly id: number;
  /** By the clock of the controller, in milliseconds since 1970. */
  readonly timeMs: number;
  /**
   * `broker-fenced`, `broker-unfenced`, `broker-removed`, `broker-degraded`, `broker-recovered`,
   * `broker-replaced`, `vote-passing`, `vote-settled`, `replicas-moving`, `leaders-moved`, `leaders-lost`,
   * `partitions-added`, `queue-reset`, `topic-settings`, `group-settings` or `broker-settings`. More kinds may be added.
   */
  readonly kind: string;
  /**
   * The id of the broker, or the name of the topic, group or queue. Empty for all brokers, and for
   * several things.
   */
  readonly subject: string;
  /** How many partitions, topics or groups it concerns. */
  readonly count: number;
  /** The first few changes, without those of topics that the caller may not describe. */
  readonly changes: readonly EventChange[];
  /** Why the controller has made it. */
  readonly reason: string;
}

/** Versions of the metadata of the cluster. From 3 on partitions can have several replicas. */
export interface UpgradedCluster {
  /** The metadata.version before the call. */
  readonly previousVersion: number;
  /** The one after it. With `validateOnly`, the one that the cluster would have. */
  readonly metadataVersion: number;
}

/** The methods of `Admin` for the cluster and its brokers. */
export interface ClusterMethods {
  /**
   * The brokers and the controller, as one broker knows them.
   *
   * @param options with `confirmed`, `controllerId` is -1 unless a controller answers within 3 s
   */
  describeCluster(
    options?: CallOptions & { readonly confirmed?: boolean },
  ): Promise<ClusterDescription>;

  /**
   * Calls every broker, and says whether the metadata are current. It takes up to 5 s if brokers
   * hang.
   */
  surveyCluster(options?: CallOptions): Promise<ClusterSurvey>;

  /**
   * The disk and the traffic of a broker in service. `withReplicas` adds the size of each replica.
   * Fails with BROKER_ID_NOT_REGISTERED for another broker.
   */
  describeBroker(
    nodeId: number,
    options?: CallOptions & { readonly withReplicas?: boolean },
  ): Promise<DescribeBrokerResponse>;

  /** The latest 200 fences, changes of leaders and changes of settings, the oldest first. */
  listClusterEvents(options?: CallOptions): Promise<readonly ClusterEvent[]>;

  /**
   * Gives up the data directory of a permanently lost broker, so that its node can start with an
   * empty one. Refused while the broker is in service, or has records that no other broker has.
   * Giving up a held or awaited replica needs `force`.
   */
  replaceBroker(nodeId: number, options?: CallOptions & ForceOption): Promise<void>;

  /**
   * Irreversibly enables all features of the cluster's Varve version. Refused while an older broker
   * is registered.
   *
   * @param options `validateOnly` only checks
   */
  upgradeCluster(
    options?: CallOptions & { readonly validateOnly?: boolean },
  ): Promise<UpgradedCluster>;

  /** Forgets a broker that is stopped for good and holds no partition. */
  unregisterBroker(nodeId: number, options?: CallOptions): Promise<void>;

  /** The version and the limits of the broker that answers. */
  capabilities(options?: CallOptions): Promise<Capabilities>;
}
