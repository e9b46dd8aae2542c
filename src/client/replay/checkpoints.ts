import type { TopicPartition } from '../../base/model/ids.ts';
import type { TopicDescription } from '../api/admin-topics.ts';
import type { Checkpoint } from '../api/replay.ts';
import { startPosition } from '../consumer/consumer-options.ts';
import { argumentError, VarveError } from '../errors.ts';

/** One checkpoint for each topic. */
export const checkpointsOf = (checkpoint: Checkpoint): Checkpoint[] => [
  checkpoint,
  ...(checkpoint.others ?? []),
];

/** The offset of the first record of a partition that a checkpoint lacks. */
export const offsetIn = (
  checkpoint: Checkpoint | undefined,
  { topic, partition }: TopicPartition,
): number | undefined =>
  checkpoint && checkpointsOf(checkpoint).find((one) => one.topic === topic)?.offsets[partition];

export const isCheckpoint = (place: unknown): place is Checkpoint => 'offsets' in Object(place);

const isWellFormed = (one: Checkpoint): boolean =>
  typeof one?.topic === 'string' &&
  Array.isArray(one.offsets) &&
  one.offsets.every((offset) => Number.isSafeInteger(offset) && offset >= 0);

/** Validates the option of this name. */
export function timeOrCheckpoint(
  name: string,
  given: unknown,
): { readonly timestampMs: number } | Checkpoint {
  if (isCheckpoint(given) && checkpointsOf(given).every(isWellFormed)) {
    if (given.untilTimestampMs === undefined) return given;
    throw argumentError(
      `the checkpoint in \`${name}\` has passed over later records, so its offsets are not those of its time; give {timestampMs: ${given.untilTimestampMs}} instead`,
    );
  }
  const { timestampMs } = Object(given);
  if (timestampMs !== undefined) return startPosition({ timestampMs }) as { timestampMs: number };
  throw argumentError(
    `option \`${name}\` must be {timestampMs} or a checkpoint, not ${JSON.stringify(given)}`,
  );
}

/**
 * A checkpoint of another topic fits only a restored copy of that topic, and only as far as the
 * backup went.
 */
export function checkOrigin(
  { topic, topicId, offsets }: Checkpoint,
  present: Pick<TopicDescription, 'topicId' | 'restore'>,
): void {
  if (topicId === present.topicId) return;
  const ends = present.restore?.origins.find((origin) => origin.topicId === topicId)?.ends;
  if (ends !== undefined && offsets.every((offset, at) => offset <= (ends[at] ?? 0))) return;
  const what =
    ends === undefined
      ? 'was deleted and made anew since the checkpoint'
      : 'was restored from a backup that is older than the checkpoint';
  const advice = 'replay it from earliest, or remove what a projection has saved';
  throw new VarveError('INCONSISTENT_TOPIC_ID', `topic ${topic} ${what}; ${advice}`);
}
