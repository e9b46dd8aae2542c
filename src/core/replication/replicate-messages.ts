// The messages of the `Replicate` stream, documented in `proto/varve/internal/v1/replication.proto`.
// `ReplicaPosition.lastEpoch` and `Divergence.epoch` are the epochs themselves, and -1 for none. Each
// piece of `ReplicaPush.records` holds whole batches.
export type {
  Divergence,
  ReplicaPosition,
  ReplicaProgress,
  ReplicaPush,
  ReplicateRequest,
  ReplicateResponse,
  Subscriber,
} from './generated/replication.codec.ts';

/** The protocol that this node speaks. */
export const REPLICATE_VERSION = 1;
