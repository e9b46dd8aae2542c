import type { Refusal } from '../../../base/model/refusal.ts';
import type { Partition } from '../../replication/partition.ts';

/** What a kind of topic demands of the batches that producers send. */
export type WritePolicy = (
  partition: Partition,
  records: Uint8Array,
  isTransactional: boolean,
) => Verdict;

export interface Verdict {
  /** Null if the batches may be appended. */
  readonly refusal: Refusal | null;
  /** Makes the batches that are appended in their place. */
  readonly rewrite?: () => Uint8Array | Refusal;
  /**
   * A further check, which takes time. It calls `append` at the moment when the batches may be
   * appended, or rejects with `ApiError`.
   */
  readonly wait?: ((append: () => void) => Promise<void>) | undefined;
  /** Hears the result of the batches, also that of the refusal. It must not keep the records. */
  readonly onFinished?: (result: unknown) => void;
}

/** Undefined for a plain topic. */
export type PolicyOf = (partition: Partition) => WritePolicy | undefined;
