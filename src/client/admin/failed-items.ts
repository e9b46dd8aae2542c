import { partsOf, withParts } from '../../base/model/error-parts.ts';
import type { Admin } from '../api/admin.ts';
import type { Outcome } from '../api/calls.ts';
import { type KnownErrorCode, VarveError } from '../errors.ts';

/**
 * Makes each call that changes a list reject if an item has failed. An item that is already as it
 * was asked for is no failure, and keeps its `error` in the result.
 */
export const rejectingFailedItems = (admin: Admin): Admin => ({
  ...admin,
  alterConfigs: (...args) => admin.alterConfigs(...args).then(unlessFailed),
  cancelMoves: (...args) => admin.cancelMoves(...args).then(unless('NO_REASSIGNMENT_IN_PROGRESS')),
  createTopics: (...args) => admin.createTopics(...args).then(unless('TOPIC_ALREADY_EXISTS')),
  deleteGroupOffsets: (...args) => admin.deleteGroupOffsets(...args).then(unlessFailed),
  deleteRecords: (...args) => admin.deleteRecords(...args).then(unlessFailed),
  deleteTopics: (...args) => admin.deleteTopics(...args).then(unless('UNKNOWN_TOPIC_OR_PARTITION')),
  reassignPartitions: (...args) => admin.reassignPartitions(...args).then(unlessFailed),
  rebalance: (...args) => admin.rebalance(...args).then(unlessFailed),
  resetGroupOffsets: (...args) => admin.resetGroupOffsets(...args).then(unlessFailed),

  async createPartitions(topics, options) {
    const outcomes = await admin.createPartitions(topics, options);
    // The same code stands for too few partitions, and for a topic that cannot grow.
    const refused = outcomes.filter(({ error }) => error?.code === 'INVALID_PARTITIONS');
    const names = refused.map(({ name }) => name);
    const { signal, timeoutMs } = options ?? {};
    const limits = { ...(signal && { signal }), ...(timeoutMs && { timeoutMs }) };
    const found = names.length === 0 ? [] : await admin.describeTopics(names, limits);
    const counts = new Map(found.map(({ name, partitions }) => [name, partitions.length]));
    const failed = outcomes.filter(({ name }, at) => counts.get(name) !== topics[at]!.totalCount);
    return unlessFailed(outcomes, failed);
  },
});

const unless =
  (asAsked: KnownErrorCode) =>
  <T>(outcomes: Outcome<T>[]): Outcome<T>[] =>
    unlessFailed(
      outcomes,
      outcomes.filter(({ error }) => error?.code !== asAsked),
    );

function unlessFailed<T>(
  outcomes: Outcome<T>[],
  counted: readonly Outcome<T>[] = outcomes,
): Outcome<T>[] {
  const errors = counted.flatMap(({ error }) => error ?? []);
  const [first] = errors;
  if (first === undefined) return outcomes;
  const share =
    outcomes.length === 1 ? '' : ` (${errors.length} of ${outcomes.length} items have failed)`;
  const retriable = errors.every((error) => error.retriable);
  const { code, message, reason } = first;
  const error = new VarveError(code, `${message}${share}`, { retriable, reason, outcomes });
  throw withParts(error, { detail: `${partsOf(first)?.detail ?? message}${share}` });
}

/** The outcome of each item of such a call, also if some have failed. */
export const outcomesOf = <T>(call: Promise<Outcome<T>[]>): Promise<Outcome<T>[]> =>
  call.catch((error: unknown) => {
    if (VarveError.is(error) && error.outcomes !== undefined) return error.outcomes as Outcome<T>[];
    throw error;
  });
