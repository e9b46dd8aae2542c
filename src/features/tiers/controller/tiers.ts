import type { TopicId } from '../../../base/model/ids.ts';
import { orThrow, type Refusal, refuse } from '../../../base/model/refusal.ts';
import type {
  ChangeTiersRequest,
  ClaimChange,
  Eviction,
  PointerChange,
} from '../../../base/rpc/generated/varve/internal/v1/tier.ts';
import type { ChangePlan } from '../../../core/controller/change-plan.ts';
import { isTiered, pointerOf } from '../../../core/metadata/tiers.ts';

/**
 * Changes what the metadata say of the bucket. A repeated or late call changes nothing.
 *
 * @throws ApiError
 */
export function changeTiers(plan: ChangePlan, request: ChangeTiersRequest): void {
  const { claim, pointer, eviction, sweptTopicId } = request;
  if (claim) orThrow(changeClaim(plan, claim));
  if (pointer) orThrow(changePointer(plan, pointer));
  if (eviction) orThrow(allowEviction(plan, eviction));
  const topicId = sweptTopicId as TopicId | undefined;
  if (topicId && plan.image.tiers.purged.has(topicId))
    orThrow(plan.add([{ type: 'tier-purge', topicId, generation: 0 }]));
}

const outdated = (what: string): Refusal =>
  refuse('INVALID_UPDATE_VERSION', `${what} has changed meanwhile`);

function changeClaim(plan: ChangePlan, { claim, knownToken }: ClaimChange): Refusal | null {
  const token = plan.image.tiers.claim?.token ?? '';
  if (claim === undefined || claim.token === token) return null;
  if (knownToken !== token) return outdated('the claim on the bucket');
  return plan.add([{ type: 'bucket-claim', claim }]);
}

function changePointer(plan: ChangePlan, change: PointerChange): Refusal | null {
  const { partition, leaderEpoch, knownRevision, pointer } = change;
  const topicId = change.topicId as TopicId;
  const topic = plan.image.topics.get(topicId);
  // A new leader has compared its log with the pointer, which must not move behind its back.
  if (topic?.partitions[partition]?.leaderEpoch !== leaderEpoch) return outdated('the leader');
  const known = pointerOf(plan.image, topicId, partition);
  if (pointer === undefined || (known?.revision ?? 0) !== knownRevision)
    return outdated('the manifest');
  const evictedTo = Math.max(known?.evictedTo ?? 0, pointer.evictedTo);
  if (pointer.endOffset < evictedTo) return outdated('the evicted part');
  const evictedTimestampMs =
    known?.evictedTo === evictedTo ? known.evictedTimestampMs : pointer.maxTimestampMs;
  // The topic may be compacted by now.
  if (pointer.root !== '' && !isTiered(topic)) return outdated('remote.storage.enable');
  return plan.add([
    {
      type: 'tier-pointer',
      topicId,
      partition,
      pointer: { ...pointer, evictedTo, evictedTimestampMs },
    },
  ]);
}

function allowEviction(plan: ChangePlan, eviction: Eviction): Refusal | null {
  const { partition, endOffset: evictedTo } = eviction;
  const topicId = eviction.topicId as TopicId;
  const known = pointerOf(plan.image, topicId, partition);
  if (known === undefined || evictedTo > known.endOffset) return outdated('the manifest');
  if (evictedTo <= known.evictedTo) return null;
  if (!isTiered(plan.image.topics.get(topicId)!)) return outdated('remote.storage.enable');
  const evictedTimestampMs = Math.max(
    known.evictedTimestampMs,
    eviction.maxTimestampMs ?? known.maxTimestampMs,
  );
  return plan.add([
    {
      type: 'tier-pointer',
      topicId,
      partition,
      pointer: { ...known, evictedTo, evictedTimestampMs },
    },
  ]);
}
