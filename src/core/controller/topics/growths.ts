import { ApiError, Errors } from '../../../base/model/errors.ts';
import { GROWTHS_LEVEL } from '../../../base/model/features.ts';
import { leaderEpoch, type TopicId } from '../../../base/model/ids.ts';
import { orThrow } from '../../../base/model/refusal.ts';
import type { NoteGrowthEndsRequest } from '../../../base/rpc/generated/varve/internal/v1/controller.ts';
import type { Growth, TopicGrowthRecord } from '../../metadata/growths.ts';
import { type MetadataImage, metadataLevel, type TopicImage } from '../../metadata/image.ts';
import type { ChangePlan } from '../change-plan.ts';

/** A restore gives all batches a new epoch, so no epoch tells where a growth was. */
const NO_EPOCH = leaderEpoch(2 ** 31 - 1);

/** Comes before the records of the new partitions. A closed topic gets the original's growths. */
export function growthOf(
  image: MetadataImage,
  { topicId, partitions, restore }: TopicImage,
): TopicGrowthRecord[] {
  if (metadataLevel(image) < GROWTHS_LEVEL || restore?.isRunning) return [];
  const epochs = partitions.map((each) => leaderEpoch(each.leaderEpoch + 1));
  return [{ type: 'topic-growth', topicId, epochs, ends: partitions.map(() => -1) }];
}

/** Gives a closed topic the growths of its original. */
export function restoredGrowths(
  image: MetadataImage,
  { topicId, partitions }: TopicImage,
  growths: readonly Pick<Growth, 'ends'>[],
): TopicGrowthRecord[] {
  if (growths.some(({ ends }) => ends.length >= partitions.length || ends.some((end) => end < -1)))
    throw new ApiError(Errors.INVALID_REQUEST, 'a growth does not fit the partitions of its topic');
  if (metadataLevel(image) < GROWTHS_LEVEL) return [];
  return growths.map(({ ends }) => ({
    type: 'topic-growth',
    topicId,
    epochs: ends.map(() => NO_EPOCH),
    ends,
  }));
}

/** An end only falls, when a new leader has fewer records. So reports may come in any order. */
export function noteGrowthEnds(plan: ChangePlan, request: NoteGrowthEndsRequest): void {
  const topicId = request.topicId as TopicId;
  const reports = Map.groupBy(request.ends, ({ formerCount }) => formerCount);
  for (const growth of plan.image.topics.get(topicId)?.growths ?? []) {
    const ends = [...growth.ends];
    for (const { partition, offset } of reports.get(ends.length) ?? [])
      if (offset >= 0 && (ends[partition] === -1 || offset < ends[partition]!))
        ends[partition] = offset;
    if (ends.some((end, at) => end !== growth.ends[at]))
      orThrow(plan.add([{ type: 'topic-growth', topicId, epochs: growth.epochs, ends }]));
  }
}
