import { CorruptError } from '../../../base/codec/reader.ts';
import { Errors } from '../../../base/model/errors.ts';
import type { Refusal } from '../../../base/model/refusal.ts';
import { BatchView } from '../../records/batch-view.ts';
import type { Partition } from '../../replication/partition.ts';
import type {
  Proceed,
  TransactionClaim,
  TransactionGate,
  TransactionTerms,
} from '../transactions/transaction-gate.ts';

/** Undefined also for bytes that are not a batch. The log says what is wrong with those. */
export function firstOfProducer(records: Uint8Array): BatchView | undefined {
  try {
    const first = new BatchView(records, 0);
    return first.hasProducer ? first : undefined;
  } catch (error) {
    if (!(error instanceof CorruptError)) throw error;
    return undefined;
  }
}

/** Calls `proceed` once the coordinator has said whether the transaction of `first` may write here. */
export function admitToTransaction(
  gate: Pick<TransactionGate, 'admit'>,
  partition: Partition,
  first: BatchView,
  terms: TransactionTerms,
  proceed: Proceed,
): void {
  const claim = { ...terms, producerId: first.producerId, producerEpoch: first.producerEpoch };
  gate.admit(partition, claim, (refusal) =>
    proceed(refusal === null ? refusalOfFirst(partition, first, claim) : forProducer(refusal)),
  );
}

/**
 * In the second protocol each transaction begins at sequence 0, so any other means that a batch was
 * overtaken.
 */
function refusalOfFirst(
  { log }: Partition,
  { baseSequence }: BatchView,
  claim: TransactionClaim,
): Refusal | null {
  if (!claim.adds || baseSequence === 0 || log.hasProducer(claim.producerId)) return null;
  const detail = `producer ${claim.producerId} begins with sequence ${baseSequence}, it must begin with 0`;
  return { error: Errors.OUT_OF_ORDER_SEQUENCE_NUMBER, detail };
}

/**
 * Producers know no errors of coordinators. They all repeat a batch after this one, which Kafka
 * gives, too.
 */
const forProducer = (refusal: Refusal): Refusal =>
  refusal.error.retriable
    ? {
        error: Errors.NOT_ENOUGH_REPLICAS,
        detail: `the transaction coordinator has not agreed yet: ${refusal.detail}`,
      }
    : refusal;
