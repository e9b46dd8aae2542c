import type { Clock, Timers } from '../../../base/env/ports.ts';
import type { Logger } from '../../../base/telemetry/logger.ts';
import type { CoordinatorRuntime } from '../../coordinator/coordinator-runtime.ts';
import type { KeyedBytes } from '../../coordinator/partition-log.ts';
import type { PartitionedShard } from '../../coordinator/partition-shard.ts';
import { onHeap } from '../../coordinator/shard-memory.ts';
import { decodeGroupRecord, encodeGroupRecord } from '../../group/group-record-codec.ts';
import type { GroupRecord } from '../../group/group-records.ts';
import { emptyGroupState, type GroupState, replayGroupRecord } from '../../group/group-state.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import type { AccessControl } from '../access/access-control.ts';
import type { ClusterTime } from '../cluster-time.ts';
import type { ShardHistory } from './group-history.ts';
import type { GroupMeters } from './group-meters.ts';

/** How the state of groups follows from their log. */
export const groupShard: PartitionedShard<GroupState, GroupRecord> = {
  initial: emptyGroupState,
  replay: replayGroupRecord,
  encode: encodeGroupRecord,
  decode: decodeGroupRecord,
  growth: (before, after) => onHeap(after.bytes - before.bytes),
};

export type GroupRuntime = CoordinatorRuntime<GroupState, GroupRecord, KeyedBytes>;

export interface GroupShardDeps {
  readonly clock: Clock;
  readonly clusterTime: Pick<ClusterTime, 'confirmedMs'>;
  readonly timers: Timers;
  readonly meters: GroupMeters;
  readonly logger: Logger;
  readonly history: ShardHistory;
  readonly access: Pick<AccessControl, 'mode' | 'shows'>;
  image(): MetadataImage;
}
