import type { Right } from '../../../base/model/acl.ts';
import { ApiError, Errors, type ProtocolError } from '../../../base/model/errors.ts';
import type { TopicPartition } from '../../../base/model/ids.ts';
import { COORDINATOR_TOPICS, GROUPS_TOPIC, topicByName } from '../../metadata/image.ts';
import type { EnlistedPartition } from '../../transaction/transaction-rules.ts';
import type { ProducerEpoch } from '../../transaction/transaction-state.ts';
import type { Context } from '../broker-services.ts';
import type { Transactions } from '../transactions/transactions.ts';
import { onReadable } from './groups.ts';
import { onCluster, onGroup, onTopic, onTransactionalId } from './rights.ts';
import { refusalOf, type UseCaseTable } from './use-case.ts';

/** `Transactions` documents most of these. */
export interface TransactionUseCases {
  readonly findTransactionCoordinator: Transactions['find'];
  readonly initTransactions: Transactions['init'];
  /** Adds all partitions or none, in the first protocol. One outcome for each. */
  addPartitionsToTransaction(
    transactionalId: string,
    claim: ProducerEpoch,
    partitions: readonly TopicPartition[],
  ): Promise<ProtocolError[]>;
  /** Adds the partition that keeps the offsets of a group, in the first protocol. */
  addGroupToTransaction(
    transactionalId: string,
    claim: ProducerEpoch,
    groupId: string,
  ): Promise<void>;
  readonly commitTransactionOffsets: Transactions['commitOffsets'];
  readonly endTransaction: Transactions['end'];
  readonly listTransactions: Transactions['list'];
  readonly transactionCoverage: Transactions['coverage'];
  readonly describeTransaction: Transactions['describe'];
  readonly abortTransaction: Transactions['abort'];
  readonly listOpenTransactions: Transactions['listOpen'];
  readonly abortHangingTransaction: Transactions['abortHanging'];
}

const describe = (id: string): Right[] => [onTransactionalId('Describe', id)];
const write = (id: string): Right[] => [onTransactionalId('Write', id)];

export const transactionUseCases: UseCaseTable<TransactionUseCases> = {
  findTransactionCoordinator: {
    needs: describe,
    run: ({ transactions }, id) => transactions.find(id),
  },
  initTransactions: {
    needs: write,
    run: ({ transactions }, ...args) => transactions.init(...args),
  },
  addPartitionsToTransaction: {
    needs: write,
    async run(context, id, claim, partitions) {
      const found = partitions.map((each) => toEnlist(context, each));
      if (found.some((each) => 'code' in each))
        return found.map((each) => ('code' in each ? each : Errors.OPERATION_NOT_ATTEMPTED));
      await context.transactions.add(id, claim, found as EnlistedPartition[]);
      return found.map(() => Errors.NONE);
    },
  },
  addGroupToTransaction: {
    needs: (id, _, groupId) => [...write(id), onGroup('Read', groupId)],
    async run({ transactions, groups, replicas }, id, claim, groupId) {
      // The lookup creates the topic of the groups.
      await groups.find(groupId);
      const topic = topicByName(replicas.image, GROUPS_TOPIC);
      if (topic === undefined) throw new ApiError(Errors.COORDINATOR_NOT_AVAILABLE);
      const partition = groups.partitionOf(groupId);
      await transactions.add(id, claim, [{ topic: topic.name, topicId: topic.topicId, partition }]);
    },
  },
  commitTransactionOffsets: {
    needs: (groupId, _, { transactionalId }) => [
      ...write(transactionalId),
      onGroup('Read', groupId),
    ],
    run: (context, groupId, request, claim) =>
      onReadable(context, request.offsets, (offsets) =>
        context.transactions.commitOffsets(groupId, { ...request, offsets }, claim),
      ),
  },
  endTransaction: { needs: write, run: ({ transactions }, ...args) => transactions.end(...args) },
  listTransactions: {
    needs: () => [],
    shows: ({ transactionalId }) => onTransactionalId('Describe', transactionalId),
    run: ({ transactions }, ...args) => transactions.list(...args),
  },
  transactionCoverage: {
    isSync: true,
    needs: () => [],
    run: ({ transactions }) => transactions.coverage(),
  },
  describeTransaction: {
    needs: describe,
    async run({ transactions, access, caller }, id) {
      const described = await transactions.describe(id);
      const partitions = described.partitions.filter(({ topic }) =>
        access.shows(caller, onTopic('Describe', topic)),
      );
      return { ...described, partitions };
    },
  },
  abortTransaction: {
    needs: write,
    changes: (transactionalId) => [{ transactionalId }],
    run: ({ transactions }, id) => transactions.abort(id),
  },
  listOpenTransactions: {
    isSync: true,
    needs: () => [],
    shows: ({ topic }) => onTopic('Describe', topic),
    run: ({ transactions }) => transactions.listOpen(),
  },
  abortHangingTransaction: {
    needs: () => [{ ...onCluster('Alter'), or: onCluster('ClusterAction') }],
    changes: (partition, { producerId }) => [{ ...partition, producerId }],
    run: ({ transactions }, ...args) => transactions.abortHanging(...args),
  },
};

function toEnlist(
  context: Context,
  { topic, partition }: TopicPartition,
): EnlistedPartition | ProtocolError {
  const refusal = refusalOf(context, [onTopic('Write', topic)]);
  if (refusal !== undefined) return refusal.error;
  if (COORDINATOR_TOPICS.has(topic)) return Errors.INVALID_TOPIC_EXCEPTION;
  const known = topicByName(context.replicas.image, topic);
  if (known?.partitions[partition] === undefined) return Errors.UNKNOWN_TOPIC_OR_PARTITION;
  return { topic, topicId: known.topicId, partition };
}
