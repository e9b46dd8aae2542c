import { ApiError, Errors } from '../../base/model/errors.ts';
import type { ProducerId } from '../../base/model/ids.ts';
import { transactionMethods } from '../../base/rpc/api/services.ts';
import type { ProducerEpoch as ProducerMessage } from '../../base/rpc/generated/varve/v1/transaction.ts';
import type { ProducerEpoch } from '../../core/transaction/transaction-state.ts';
import { nonEmpty, offsetOutcomes } from './group-handlers.ts';
import { offsetOf } from './group-stream.ts';
import { type UnaryCall, unaryCalls } from './unary-calls.ts';

/** The calls of `varve.v1.TransactionService`. */
export const transactionCalls: UnaryCall[] = unaryCalls(transactionMethods, {
  findTransactionCoordinator: async ({ transactionalId }, broker) => ({
    nodeId: await broker.findTransactionCoordinator(transactionalId),
  }),
  initTransactions: async ({ transactionalId, previous, timeoutMs }, broker) => ({
    producer: await broker.initTransactions(
      transactionalId,
      previous ? producerOf(previous) : null,
      timeoutMs,
    ),
  }),
  async commitTransactionOffsets(request, broker) {
    const { transactionalId, producer, groupId, memberId, memberEpoch, offsets } = request;
    const member = { memberId, instanceId: null, generation: memberId === '' ? -1 : memberEpoch };
    const errors = await broker.commitTransactionOffsets(
      groupId,
      { ...member, offsets: offsets.map(offsetOf), isStrict: true },
      { transactionalId, adds: true, ...producerOf(producer) },
    );
    if (memberId === '' && errors.includes(Errors.UNKNOWN_MEMBER_ID)) throw nonEmpty(groupId);
    return { offsets: offsetOutcomes(broker, offsets, errors) };
  },
  async endTransaction({ transactionalId, producer, commit }, broker) {
    const request = { ...producerOf(producer), commits: commit, raisesEpoch: true };
    return { producer: await broker.endTransaction(transactionalId, request) };
  },
  listTransactions: async ({ onlyOpen }, broker) => ({
    ...broker.transactionCoverage(),
    transactions: await broker.listTransactions(onlyOpen),
  }),
  describeTransaction: async ({ transactionalId }, broker) => ({
    transaction: await broker.describeTransaction(transactionalId),
  }),
  abortTransaction: async ({ transactionalId }, broker) => ({
    aborted: await broker.abortTransaction(transactionalId),
  }),
  listOpenTransactions: (_, broker) => ({ transactions: broker.listOpenTransactions() }),
  async abortHangingTransaction({ topic, partition, producer }, broker) {
    await broker.abortHangingTransaction({ topic, partition }, producerOf(producer));
    return {};
  },
});

function producerOf(message: ProducerMessage | undefined): ProducerEpoch {
  const { producerId = -1, producerEpoch = -1 } = message ?? {};
  if (producerId >= 0 && producerEpoch >= 0 && producerEpoch < 2 ** 15)
    return { producerId: producerId as ProducerId, producerEpoch };
  throw new ApiError(
    Errors.INVALID_REQUEST,
    'the request needs a producer with the id and epoch that the coordinator gave',
  );
}
