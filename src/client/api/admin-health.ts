import type { CallOptions } from './calls.ts';

/**
 * - `critical`: clients wait or fail.
 * - `error`: a copy is missing, so stop no other node.
 * - `warning`: it needs attention, and does not hold back a rolling restart.
 */
export type Severity = 'critical' | 'error' | 'warning';

/** Something that is wrong with a cluster. */
export interface HealthProblem {
  /** A stable name for applications, such as `partition-offline`. More kinds may be added. */
  readonly kind: string;
  /** How urgent it is. */
  readonly severity: Severity;
  /** What is wrong, for people. */
  readonly cause: string;
  /** What the operator should do. */
  readonly nextStep: string;
  /** The nodes that need attention. */
  readonly nodeIds: readonly number[];
  /** The first 100 partitions that it concerns, as `TOPIC-N`. */
  readonly partitions: readonly string[];
}

/** The verdict on a cluster. */
export interface ClusterHealth {
  /** Whether the cluster has no problem worse than a warning. */
  readonly isHealthy: boolean;
  /** The caller may not describe all topics and groups, so problems may be missing. */
  readonly isPartial: boolean;
  /** The most severe first. */
  readonly problems: readonly HealthProblem[];
}

/** A partition whose elected leader has returned from a crash, and first has to compare its log. */
export interface WaitingPartition {
  /** A deleted topic has its hidden name, `NAME~ID`. */
  readonly topic: string;
  /** The partition's number. */
  readonly partition: number;
  /** The nodes for which the leader waits. */
  readonly awaitedIds: readonly number[];
}

/** What brokers report of their own disks and replicas. */
export interface BrokerReports {
  /** A broker that has not responded has one of the kind `not-checked`. */
  readonly problems: readonly HealthProblem[];
  /** The partitions that have a leader in the metadata, but serve no client. */
  readonly waiting: readonly WaitingPartition[];
}

/** The methods of `Admin` that find out what is wrong. */
export interface HealthMethods {
  /**
   * All problems of the cluster, as `varve cluster health` and the console show them. It asks every
   * broker, and takes several seconds if some hang.
   */
  checkHealth(options?: CallOptions): Promise<ClusterHealth>;

  /**
   * The part of `checkHealth` that the brokers in service report of their own disks and replicas.
   * It takes one call to each.
   *
   * With `withFenced`, fenced brokers that still run add their failed TLS handshakes. One that is
   * off delays the call by a second. They are not asked through a load balancer or the console.
   */
  listBrokerProblems(
    options?: CallOptions & { readonly withFenced?: boolean },
  ): Promise<BrokerReports>;
}
