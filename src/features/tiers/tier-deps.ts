import type { Clock, Random, Timers } from '../../base/env/ports.ts';
import type { Store } from '../../base/object-store/store.ts';
import type { ChangeTiersRequest } from '../../base/rpc/generated/varve/internal/v1/tier.ts';
import type { Background } from '../../base/telemetry/background.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import type { Metrics } from '../../base/telemetry/metrics.ts';
import type { LogDirectory } from '../../core/log/log-directory.ts';
import type { TopicLogConfig } from '../../core/log/topic-config.ts';
import type { Partition } from '../../core/replication/partition.ts';
import type { ReplicaManager } from '../../core/replication/replica-manager.ts';
import type { TierConfig } from './tier-config.ts';

/** What tiered storage needs of its broker. */
export interface TierDeps {
  readonly tierConfig: TierConfig;
  readonly topicDefaults: TopicLogConfig;
  /** Missing without `remote.storage.url`. */
  readonly remoteStore?: Store | undefined;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly background: Background;
  readonly logs: Pick<LogDirectory, 'path' | 'bytesToEvict'>;
  readonly replicas: Pick<ReplicaManager, 'nodeId' | 'image' | 'partition' | 'retentionMsOf'>;
  /** After so long the controller takes a silent broker out of service. */
  readonly sessionTimeoutMs: number;
  /** Asks the active controller. Rejects with `ApiError`, also if the outcome is unknown. */
  changeTiers(request: ChangeTiersRequest): Promise<unknown>;
  /** Resolves when this node has all metadata that were committed before. */
  catchUp(): Promise<void>;
  isController(): boolean;
  /** The offset from which retention must keep a partition that this broker leads. */
  retainedFrom(partition: Partition): number;
}
