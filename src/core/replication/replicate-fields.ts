import { ByteReader, CorruptError } from '../../base/codec/reader.ts';
import { type LeaderEpoch, leaderEpoch } from '../../base/model/ids.ts';
import type { Arrivals } from '../log/arrivals.ts';
import { decodeArrivals, encodeArrivals } from '../log/format/arrival-times.ts';

// Checks and conversions of single fields, which the generated codec of the `Replicate` stream calls.

const TOPIC_ID_BYTES = 16;

export function wholeTopicId(bytes: Uint8Array): Uint8Array {
  if (bytes.length === TOPIC_ID_BYTES) return bytes;
  throw new CorruptError(`a topic id has ${TOPIC_ID_BYTES} bytes, not ${bytes.length}`);
}

export function creditIn(bytes: number): number {
  if (bytes < 0) throw new CorruptError(`credit of ${bytes} bytes is granted`);
  return bytes;
}

/** An epoch that is -1 for none travels plus one, so that none is the field's default. */
export const epochPlusOne = (epoch: LeaderEpoch): number => epoch + 1;
export const epochIn = (plusOne: number): LeaderEpoch => leaderEpoch(plusOne - 1);

/** Undefined if the follower is to keep what it has. */
export type SentArrivals = Arrivals | undefined;

export const arrivalsBytes = (arrivals: SentArrivals): Uint8Array | undefined =>
  arrivals === undefined ? undefined : encodeArrivals(arrivals);

export const arrivalsIn = (bytes: Uint8Array): SentArrivals =>
  bytes.length === 0 ? undefined : decodeArrivals(new ByteReader(bytes));
