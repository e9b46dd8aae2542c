import { withTimeout } from '../../../base/env/abortable.ts';
import type { Timers } from '../../../base/env/ports.ts';
import { diskSizeOf } from '../../../base/model/disk-report.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { DamagedReplica } from '../../../base/model/ids.ts';
import type { RepairService } from '../../../base/rpc/generated/varve/internal/v1/repair.ts';
import type { MetadataReplica } from '../../controller/metadata-replica.ts';
import type { LogDirectory } from '../../log/log-directory.ts';
import { marksOf } from '../../metadata/repair-state.ts';
import type { ReplicaManager } from '../../replication/replica-manager.ts';

/** For the metadata to arrive, and for the disk to tell its free space. */
const REPORT_MS = 3_000;

interface ReportDeps {
  readonly timers: Timers;
  readonly metadata: Pick<MetadataReplica, 'reached'>;
  readonly logs: LogDirectory;
  readonly replicas: ReplicaManager;
  readonly tiers: { readonly problem: string | undefined };
}

/** Tells the active controller what only this broker knows of its replicas. */
export const replicaReports = ({
  timers,
  metadata,
  logs,
  replicas,
  tiers,
}: ReportDeps): RepairService => ({
  async reportReplicas({ position }) {
    const look = async (late: AbortSignal) => {
      await metadata.reached(position, late);
      return await logs.space();
    };
    const space = await withTimeout(REPORT_MS, timers, look, undefined);
    if (space === undefined) throw new ApiError(Errors.REQUEST_TIMED_OUT, 'the broker lags');
    return {
      ...diskSizeOf(logs.usableSpace),
      lacksBucket: tiers.problem !== undefined,
      replicas: Array.from(replicas.partitions(), (replica) => ({
        topicId: replica.topicId,
        partition: replica.topicPartition.partition,
        bytes: replica.log.sizeInBytes,
        // A damaged log cannot be copied whole.
        servedEpoch: replica.isLed && !replica.log.isDamaged ? replica.leaderEpoch : undefined,
        isWaiting: replicas.awaitedBy(replica).length > 0,
      })),
    };
  },
});

/** The replicas that have stopped to keep records which their leaders lack, and are not held yet. */
export const conflictsOf = (replicas: ReplicaManager): DamagedReplica[] =>
  [...replicas.partitions()]
    .filter(({ follower, log }) => follower.conflict !== undefined && !log.isStray)
    .map(({ topicId, topicPartition: { partition } }) => ({ topicId, partition, isReadable: true }))
    .filter(({ topicId, partition }) => {
      const topic = replicas.image.topics.get(topicId);
      return topic !== undefined && !marksOf(topic, partition).heldFor.includes(replicas.nodeId);
    });
