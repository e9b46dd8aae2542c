import { Errors } from '../../../base/model/errors.ts';
import type { TopicPartition } from '../../../base/model/ids.ts';
import type { Refusal } from '../../../base/model/refusal.ts';
import type { Verdict, WritePolicy } from '../../../core/broker/produce/write-policy.ts';
import { hasEvents, type TopicLogConfig } from '../../../core/log/topic-config.ts';
import { type Erasure, erasureOfBatches } from './erasure.ts';
import { findMisplacedKey } from './misplaced-keys.ts';
import { type Writer, withPrincipals } from './principals.ts';

/** Decides about the erase markers in the batches for an event store, and hears how they end. */
export interface EraseGuard {
  refusal(topic: string): Refusal | undefined;
  /** What the markers must wait for, so that they drop no unfinished job. */
  waitOf(place: TopicPartition, records: Uint8Array): Verdict['wait'];
  record(place: TopicPartition, erasure: Erasure, result: unknown): void;
}

/**
 * What a broker writes by itself, such as a dead letter, has no caller who could have the right.
 */
export const NO_ERASING: EraseGuard = {
  refusal: (topic) => ({
    error: Errors.INVALID_RECORD,
    detail: `the record is an erase marker, and ${topic} is an event store; use an ordinary topic`,
  }),
  waitOf: () => undefined,
  record() {},
};

/** The policy for plain producers of an event store or a table. */
export const keyedWrites =
  (partitionCount: number, guard: EraseGuard, writer: Writer): WritePolicy =>
  ({ topicPartition: place, log }, records, isTransactional) => {
    const refusal =
      findMisplacedKey(records, place.partition, partitionCount) ??
      (isTransactional ? noTransactions(place.topic) : null);
    if (refusal !== null) return { refusal };
    const rewrite = () => withPrincipals(log, records, writer);
    return hasEvents(log.config)
      ? { ...checkMarkers(place, log.config, records, guard), rewrite }
      : { refusal, rewrite };
  };

function checkMarkers(
  place: TopicPartition,
  { allowedWrites }: TopicLogConfig,
  records: Uint8Array,
  guard: EraseGuard,
): Verdict {
  const erasure = erasureOfBatches(records);
  if (erasure === undefined) return { refusal: null };
  if ('error' in erasure) return { refusal: erasure };
  const refusal = guard.refusal(place.topic) ?? null;
  // The log refuses the others, which need not wait for that.
  const isWelcome = refusal === null && allowedWrites !== 'appends' && allowedWrites !== 'none';
  return {
    refusal,
    wait: isWelcome ? guard.waitOf(place, records) : undefined,
    onFinished: (result) => guard.record(place, erasure, result),
  };
}

const noTransactions = (topic: string): Refusal => ({
  error: Errors.INVALID_RECORD,
  detail: `topic ${topic} has key.index, and takes no transactions; an append with expected versions changes several of its keys at once`,
});
