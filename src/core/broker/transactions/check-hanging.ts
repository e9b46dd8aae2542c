import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { NodeId } from '../../../base/model/ids.ts';
import type {
  FindOwnerRequest,
  TransactionPeerService,
} from '../../../base/rpc/generated/varve/internal/v1/transaction_peer.ts';
import { type MetadataImage, TRANSACTIONS_TOPIC, topicByName } from '../../metadata/image.ts';

/**
 * Asks all coordinators whether one of them will end a transaction. An abort in one partition would
 * tear it.
 *
 * @throws ApiError POLICY_VIOLATION if one will, and a retriable one unless all have answered
 */
export async function checkHanging(
  image: MetadataImage,
  at: (nodeId: NodeId) => Pick<TransactionPeerService, 'findOwner'>,
  request: FindOwnerRequest,
): Promise<void> {
  const leaders =
    topicByName(image, TRANSACTIONS_TOPIC)?.partitions.map(({ leader }) => leader) ?? [];
  const ask = async (nodeId: NodeId) => {
    try {
      return await at(nodeId).findOwner(request);
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      // A node of 0.5.0 cannot tell, and must not keep the readers blocked.
      const isOlder = error.error === Errors.UNSUPPORTED_VERSION;
      const searched = leaders.flatMap((leader, index) =>
        isOlder && leader === nodeId ? index : [],
      );
      return { transactionalId: '', searched };
    }
  };
  const responses = await Promise.all([...new Set(leaders)].filter((id) => id !== null).map(ask));
  const subject = `the transaction of producer ${request.producerId}`;
  const owner = responses.find(({ transactionalId }) => transactionalId !== '');
  if (owner !== undefined) {
    const detail = `${subject} does not hang, and an abort in one partition would tear it; abort it by its id ${JSON.stringify(owner.transactionalId)}`;
    throw new ApiError(Errors.POLICY_VIOLATION, detail);
  }
  const searched = new Set(responses.flatMap((response) => response.searched));
  const missing = leaders.findIndex((_, index) => !searched.has(index));
  if (missing >= 0) {
    const detail = `the coordinator of ${TRANSACTIONS_TOPIC}-${missing} has not told whether it knows ${subject}; if it stays offline, "varve cluster health" names the way on`;
    throw new ApiError(Errors.COORDINATOR_NOT_AVAILABLE, detail);
  }
}
