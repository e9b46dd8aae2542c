import { assert } from '../../base/model/assert.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import type { ProducerId, TopicId } from '../../base/model/ids.ts';
import {
  type EnlistedTopic,
  isEnding,
  isOpen,
  type ProducerEpoch,
  type Transaction,
} from './transaction-state.ts';

/**
 * The decisions of a transaction coordinator. Each takes the state of one transactional id, and
 * returns the next one; the same object if nothing changes. A refusal is an `ApiError`.
 */

/** Only markers have this epoch. It fences the last epoch in which the producer id could write. */
const MARKER_EPOCH = 2 ** 15 - 1;
/** Keeps the record of a transaction far below the largest entry of its log. */
export const MAX_PARTITIONS = 20_000;

/** What a decision needs from outside. */
export interface Moment {
  readonly nowMs: number;
  /**
   * An unused producer id above the current one. The caller must give one if `isExhausted`, and to
   * initialize a new or outdated transactional id.
   */
  readonly spareId: ProducerId | undefined;
  /** The last unclean election of the coordinator's partition. */
  readonly uncleanEpoch?: number;
}

export interface EnlistedPartition {
  readonly topic: string;
  readonly topicId: TopicId;
  readonly partition: number;
}

export interface EndRequest extends ProducerEpoch {
  readonly commits: boolean;
  /**
   * The second protocol (KIP-890) gives each transaction an epoch of its own, so no late request
   * meets the next.
   */
  readonly raisesEpoch: boolean;
}

/** Whether the next raise of the epoch needs a new producer id. */
export const isExhausted = ({ producerEpoch }: Transaction): boolean =>
  producerEpoch === MARKER_EPOCH - 1;

/**
 * Whether an unclean election may have lost later states of this producer id. Partitions may then
 * know any of its epochs, and take a new batch for a repeat, so the id must not write again.
 */
export const isOutdated = (known: Transaction, uncleanEpoch = 0): boolean =>
  (known.uncleanEpoch ?? 0) < uncleanEpoch;

/** Guards the requests that use a producer id. */
function refuseOutdated(known: Transaction | undefined, { uncleanEpoch }: Moment): void {
  if (known === undefined || !isOutdated(known, uncleanEpoch)) return;
  const detail = 'its coordinator has had an unclean election; initialize the producer again';
  throw new ApiError(Errors.INVALID_PRODUCER_ID_MAPPING, detail);
}

/** The id and epoch with which the owner writes next. */
export const ownerOf = ({
  producerId,
  producerEpoch,
  nextProducerId,
}: Transaction): ProducerEpoch =>
  nextProducerId === null
    ? { producerId, producerEpoch }
    : { producerId: nextProducerId, producerEpoch: 0 };

/**
 * Gives the id to a producer. An open transaction is only aborted; the caller asks again when that
 * is complete.
 *
 * @param claim what a producer that recovers has had (KIP-360); null for a new one, which fences
 *   all before it
 */
export function initTransactions(
  known: Transaction | undefined,
  claim: ProducerEpoch | null,
  timeoutMs: number,
  moment: Moment,
): Transaction {
  const { uncleanEpoch } = moment;
  const empty = { status: 'Empty', timeoutMs, topics: [], startedMs: -1, uncleanEpoch } as const;
  const base = { ...empty, updatedMs: moment.nowMs, previous: claim, nextProducerId: null };
  if (known === undefined) {
    const first = { producerId: spareOf(moment), producerEpoch: 0 };
    // A claim on an unknown id may be anything, even what the producer now gets. That epoch is not
    // over.
    return { ...base, ...first, previous: isSame(first, claim) ? null : claim };
  }
  const needsId = isOutdated(known, uncleanEpoch);
  const isLost = needsId && claim !== null && isLater(claim, known);
  if (claim !== null && !isLost && !isSame(claim, ownerOf(known)) && !isSame(claim, known.previous))
    throw fenced(known, claim);
  if (isEnding(known)) throw new ApiError(Errors.CONCURRENT_TRANSACTIONS);
  if (known.status === 'Ongoing') return { ...abortTransaction(known, moment), previous: claim };
  if (needsId) return { ...base, producerId: spareOf(moment), producerEpoch: 0 };
  // The producer has missed the response, and repeats its request.
  if (known.status === 'Empty' && claim !== null && isSame(claim, known.previous)) return known;
  return { ...base, ...ownerOf(raised(known, moment)) };
}

/**
 * Makes sure that partitions belong to the open transaction.
 *
 * @param adds whether those that do not are added, which may begin a transaction, or refused
 */
export function enlist(
  known: Transaction | undefined,
  claim: ProducerEpoch,
  {
    partitions,
    adds,
  }: { readonly partitions: readonly EnlistedPartition[]; readonly adds: boolean },
  moment: Moment,
): Transaction {
  refuseOutdated(known, moment);
  const { nowMs } = moment;
  const current = owned(known, claim);
  const topics = withPartitions(current.topics, partitions);
  if (topics === current.topics) return current;
  if (!adds) {
    const detail = 'the partition is not part of an open transaction of this producer';
    throw new ApiError(Errors.TRANSACTION_ABORTABLE, detail);
  }
  if (topics.reduce((sum, each) => sum + each.partitions.length, 0) > MAX_PARTITIONS) {
    const detail = `a transaction writes to ${MAX_PARTITIONS} partitions at most`;
    throw new ApiError(Errors.TRANSACTION_ABORTABLE, detail);
  }
  const startedMs = current.status === 'Ongoing' ? current.startedMs : nowMs;
  return { ...current, status: 'Ongoing', topics, startedMs, updatedMs: nowMs, previous: null };
}

/** Decides the outcome of a transaction, or finds that the request repeats that decision. */
export function endTransaction(
  known: Transaction | undefined,
  request: EndRequest,
  moment: Moment,
): Transaction {
  refuseOutdated(known, moment);
  const { commits, raisesEpoch } = request;
  if (known !== undefined && known.status !== 'Empty' && isSame(request, known.previous))
    return repeatedEnd(known, request);
  const isRepeat = !raisesEpoch && known !== undefined && outcomeOf(known) === commits;
  if (isRepeat && isSame(request, known)) return known;
  const current = owned(known, request);
  if (current.status !== 'Ongoing' && (commits || !raisesEpoch)) {
    const detail = `the producer has no open transaction to ${commits ? 'commit' : 'abort'}`;
    throw new ApiError(Errors.INVALID_TXN_STATE, detail);
  }
  const status = commits ? 'PrepareCommit' : 'PrepareAbort';
  const ending = raisesEpoch ? raised(current, moment) : current;
  return { ...ending, status, updatedMs: moment.nowMs };
}

/**
 * Aborts an ongoing transaction without its producer. The raised epoch keeps that producer's next
 * batches out.
 */
export const abortTransaction = (ongoing: Transaction, moment: Moment): Transaction => ({
  ...raised(ongoing, moment),
  status: 'PrepareAbort',
  updatedMs: moment.nowMs,
});

/**
 * The epoch for the markers of a decision. An outdated commit may have been completed already, and
 * its raised epoch would then commit a part of the producer's next transaction.
 */
export const markerEpochOf = (ending: Transaction, uncleanEpoch: number): number =>
  ending.status === 'PrepareCommit' && isOutdated(ending, uncleanEpoch)
    ? (ending.previous ?? ending).producerEpoch
    : ending.producerEpoch;

/** All markers are written. */
export const completeTransaction = (ending: Transaction, nowMs: number): Transaction => ({
  ...ending,
  ...ownerOf(ending),
  status: ending.status === 'PrepareCommit' ? 'CompleteCommit' : 'CompleteAbort',
  topics: [],
  updatedMs: nowMs,
  nextProducerId: null,
});

/**
 * How long an ongoing transaction has left. A new coordinator whose clock is behind grants one
 * timeout at most.
 */
export const timeLeftMs = ({ startedMs, timeoutMs }: Transaction, nowMs: number): number =>
  Math.max(0, Math.min(timeoutMs, startedMs + timeoutMs - nowMs));

export const isExpired = (transaction: Transaction, expirationMs: number, nowMs: number): boolean =>
  !isOpen(transaction) && transaction.updatedMs + expirationMs <= nowMs;

/** The request names the epoch before the current one, so its transaction has been decided. */
function repeatedEnd(decided: Transaction, { commits, raisesEpoch }: EndRequest): Transaction {
  if (outcomeOf(decided) === commits) return decided;
  if (!commits) throw new ApiError(Errors.INVALID_TXN_STATE, 'the transaction is committed');
  // Only the second protocol lets the producer learn its new epoch from an abort.
  const error = raisesEpoch ? Errors.TRANSACTION_ABORTABLE : Errors.PRODUCER_FENCED;
  throw new ApiError(error, overText(decided));
}

/** The state of an id whose owner makes the claim, and whose last transaction is not ending. */
function owned(known: Transaction | undefined, claim: ProducerEpoch): Transaction {
  if (known === undefined) throw new ApiError(Errors.INVALID_PRODUCER_ID_MAPPING);
  if (isSame(claim, known.previous))
    throw new ApiError(Errors.INVALID_PRODUCER_EPOCH, overText(known));
  if (!isSame(claim, ownerOf(known))) throw fenced(known, claim);
  if (isEnding(known)) throw new ApiError(Errors.CONCURRENT_TRANSACTIONS);
  return known;
}

const overText = (known: Transaction): string =>
  outcomeOf(known) === false
    ? `the transaction has been aborted, by an operator or by its time-out of ${known.timeoutMs} ms`
    : 'the transaction of this epoch is over';

/** The text does not tell the current epoch: with it a fenced producer could go on. */
const fenced = (known: Transaction, { producerId, producerEpoch }: ProducerEpoch): ApiError =>
  new ApiError(
    Errors.PRODUCER_FENCED,
    producerId === known.producerId
      ? `another producer has taken over the transactional id since epoch ${producerEpoch}`
      : `the transactional id no longer belongs to producer ${producerId}`,
  );

function raised(known: Transaction, moment: Moment): Transaction {
  const { producerId, producerEpoch } = known;
  const nextProducerId = isExhausted(known) ? spareOf(moment) : null;
  const previous = { producerId, producerEpoch };
  return { ...known, producerEpoch: producerEpoch + 1, previous, nextProducerId };
}

function spareOf({ spareId }: Moment): ProducerId {
  assert(spareId !== undefined, 'a decision that needs a producer id is given one');
  return spareId;
}

/** Whether the last transaction is committed; undefined if it is not decided. */
const outcomeOf = ({ status }: Transaction): boolean | undefined =>
  status === 'Empty' || status === 'Ongoing' ? undefined : status.endsWith('Commit');

const isSame = (a: ProducerEpoch, b: ProducerEpoch | null): boolean =>
  a.producerId === b?.producerId && a.producerEpoch === b.producerEpoch;

const isLater = (a: ProducerEpoch, b: ProducerEpoch): boolean =>
  (a.producerId - b.producerId || a.producerEpoch - b.producerEpoch) > 0;

/** Returns `topics` itself if it has all the partitions. */
function withPartitions(
  topics: readonly EnlistedTopic[],
  partitions: readonly EnlistedPartition[],
): readonly EnlistedTopic[] {
  const byId = new Map(topics.map((each) => [each.topicId, each]));
  let isChanged = false;
  for (const [topicId, asked] of Map.groupBy(partitions, (each) => each.topicId)) {
    const before = byId.get(topicId)?.partitions ?? [];
    const all = new Set([...before, ...asked.map(({ partition }) => partition)]);
    if (all.size === before.length) continue;
    byId.set(topicId, { topic: asked[0]!.topic, topicId, partitions: [...all] });
    isChanged = true;
  }
  return isChanged ? [...byId.values()] : topics;
}
