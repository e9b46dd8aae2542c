import { ApiError } from '../../../base/model/errors.ts';
import type { TopicPartition } from '../../../base/model/ids.ts';
import { offsetsOf } from '../../group/group-state.ts';
import { claimKey, findOffset, isPending } from '../../group/offset-keys.ts';
import { commitOffsets } from '../../group/offset-rules.ts';
import type { GroupRuntime, GroupShardDeps } from './group-runtime.ts';

export interface FirstOffset {
  readonly partition: TopicPartition;
  readonly offset: number;
}

/** Stores offsets for the partitions in which a group has none. Nobody waits for the write. */
export function storeFirstOffsets(
  runtime: GroupRuntime,
  deps: GroupShardDeps,
  groupId: string,
  firsts: readonly FirstOffset[],
): void {
  const { latest } = runtime;
  const image = deps.image();
  const isOfKafka = [...offsetsOf(latest, groupId).values()].some((one) => one.isOfKafka);
  const records = firsts.flatMap((first) => {
    const place = [latest, groupId, image, first.partition] as const;
    const claim = claimKey(...place);
    if (claim === null || findOffset(...place) || isPending(...place)) return [];
    const commit = { ...first, leaderEpoch: -1, metadata: '', ...(isOfKafka && { isOfKafka }) };
    return [...claim, ...commitOffsets(groupId, [commit], image, 0, deps.clock.wallMs()).records];
  });
  try {
    if (records.length > 0) runtime.append(records);
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
  }
}
