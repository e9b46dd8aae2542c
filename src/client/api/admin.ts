import type { AccessMethods } from './admin-access.ts';
import type { ClusterMethods } from './admin-cluster.ts';
import type { ConfigMethods } from './admin-configs.ts';
import type { GroupMethods } from './admin-groups.ts';
import type { HealthMethods } from './admin-health.ts';
import type { JobMethods } from './admin-jobs.ts';
import type { QueueMethods } from './admin-queues.ts';
import type { QuorumMethods } from './admin-quorum.ts';
import type { RecordMethods } from './admin-records.ts';
import type { ReplicaMethods } from './admin-replicas.ts';
import type { ScheduleMethods } from './admin-schedules.ts';
import type { TierMethods } from './admin-tiers.ts';
import type { TopicMethods } from './admin-topics.ts';
import type { TransactionMethods } from './admin-transactions.ts';

/**
 * Inspects and changes the cluster. Methods that take a list return a result per item and throw
 * only if the call itself fails. Methods for a single item throw its error. A call whose response
 * was lost is retried, so it may report "already exists" for a topic that it created.
 */
export interface Admin
  extends TopicMethods,
    RecordMethods,
    ConfigMethods,
    GroupMethods,
    QueueMethods,
    ScheduleMethods,
    JobMethods,
    TransactionMethods,
    AccessMethods,
    ClusterMethods,
    HealthMethods,
    ReplicaMethods,
    TierMethods,
    QuorumMethods {}
