import { type LeaderEpoch, leaderEpoch } from '../model/ids.ts';
import type { TopicImage } from './image.ts';

/**
 * A lost majority may have handed out numbers that the survivor never saw. Clients and the logs of
 * other brokers still hold them, so a recovery skips far more than can have been used. Epochs have
 * 31 bits; positions and producer ids have 53.
 */
export const EPOCH_GAP = 1_000_000;
export const POSITION_GAP = 1_000_000_000;
export const PRODUCER_ID_GAP = 1_000_000_000;

/**
 * The leader epoch of a new partition: 0, unless the topic has been through a recovery. Then the
 * lost metadata may have had that partition already, and its old logs must not pass for new ones.
 */
export function firstLeaderEpoch(topic: TopicImage | undefined): LeaderEpoch {
  const epoch = topic?.partitions[0]?.leaderEpoch ?? 0;
  return leaderEpoch(epoch - (epoch % EPOCH_GAP));
}
