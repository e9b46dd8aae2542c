import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { NodeId } from '../../../base/model/ids.ts';
import type { WriteResult } from '../../coordinator/coordinator-runtime.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import type { MetadataRecord } from '../../metadata/metadata-records.ts';
import { hasReplicas } from '../partitions/partition-changes.ts';

/**
 * Removes a broker that is gone for good. A broker with partitions is refused: its registration
 * prevents an empty disk from replacing the one with the records.
 *
 * @throws ApiError BROKER_ID_NOT_REGISTERED, INVALID_REQUEST
 */
export function unregisterBroker(
  image: MetadataImage,
  nodeId: NodeId,
): WriteResult<MetadataRecord, void> {
  const broker = image.brokers.get(nodeId);
  if (broker === undefined) {
    throw new ApiError(Errors.BROKER_ID_NOT_REGISTERED, `there is no broker ${nodeId}`);
  }
  if (broker.state !== 'fenced') {
    const detail = `broker ${nodeId} is in service; stop it first`;
    throw new ApiError(Errors.INVALID_REQUEST, detail);
  }
  if (hasReplicas(image, nodeId)) {
    const detail = `broker ${nodeId} has partitions; start it, move them away with "varve broker drain ${nodeId}", and stop it again`;
    throw new ApiError(Errors.INVALID_REQUEST, detail);
  }
  const { brokerEpoch } = broker;
  const records: MetadataRecord[] = [{ type: 'unregister-broker', nodeId, brokerEpoch }];
  // A later broker with this id does not inherit the settings.
  for (const key of image.brokerConfigs.get(nodeId)?.keys() ?? []) {
    records.push({ type: 'broker-config', nodeId, key, value: null });
  }
  return { records, response: undefined };
}
