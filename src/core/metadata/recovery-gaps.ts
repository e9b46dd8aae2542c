import { type LeaderEpoch, leaderEpoch } from '../../base/model/ids.ts';
import type { PartitionImage, TopicImage } from './image.ts';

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
export const firstLeaderEpoch = (topic: TopicImage | undefined): LeaderEpoch =>
  recoveryEpoch(topic?.partitions[0]?.leaderEpoch ?? 0);

/** Lower leader epochs are from before the last recovery; 0 if there was none. */
export const recoveryEpoch = (current: number): LeaderEpoch =>
  leaderEpoch(current - (current % EPOCH_GAP));

/** Records of lower leader epochs may have been given up, by an election or by a recovery. */
export const lastUncleanEpoch = (partition: PartitionImage): LeaderEpoch =>
  leaderEpoch(Math.max(partition.uncleanEpoch ?? 0, recoveryEpoch(partition.leaderEpoch)));
