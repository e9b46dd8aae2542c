import type { NodeId } from '../../../base/model/ids.ts';
import type { WriteResult } from '../../coordinator/coordinator-runtime.ts';
import { type BrokerImage, isActive, type MetadataImage } from '../../metadata/image.ts';
import type { BrokerState, MetadataRecord } from '../../metadata/metadata-records.ts';
import { resignLeaderships, resignSome, takeLeaderships } from '../partitions/partition-changes.ts';

/**
 * Fences silent brokers and moves their leaderships. Brokers that are unknown or already fenced are
 * ignored. The response lists the others.
 */
export function fenceBrokers(
  image: MetadataImage,
  ids: readonly NodeId[],
): WriteResult<MetadataRecord, NodeId[]> {
  const brokers = [...new Set(ids)].flatMap((id) => image.brokers.get(id) ?? []);
  const unfenced = brokers.filter(({ state }) => state !== 'fenced');
  return {
    records: recordsOfState(image, unfenced, 'fenced'),
    response: unfenced.map(({ nodeId }) => nodeId),
  };
}

/**
 * One step of `fenceBrokers`. While `limit` or more partitions can do without these brokers, it
 * changes `limit` of them and the response is null. The last step fences the brokers.
 */
export function fenceStep(
  image: MetadataImage,
  ids: readonly NodeId[],
  limit: number,
): WriteResult<MetadataRecord, NodeId[] | null> {
  const gone = new Set(ids.filter((id) => isActive(image.brokers.get(id))));
  const records = resignSome(image, gone, limit);
  return records.length === limit ? { records, response: null } : fenceBrokers(image, ids);
}

/**
 * The records that bring brokers into a new state. They are ordered so that no broker leads while
 * it is out of service, not even between two records.
 */
export function recordsOfState(
  image: MetadataImage,
  brokers: readonly BrokerImage[],
  state: BrokerState,
): MetadataRecord[] {
  if (brokers.length === 0) return [];
  const changes = brokers.map(
    ({ nodeId, brokerEpoch }): MetadataRecord => ({
      type: 'broker-change',
      nodeId,
      brokerEpoch,
      state,
    }),
  );
  if (state === 'unfenced') {
    return [...changes, ...brokers.flatMap(({ nodeId }) => takeLeaderships(image, nodeId))];
  }
  const gone = new Set(brokers.map(({ nodeId }) => nodeId));
  return [...resignLeaderships(image, gone), ...changes];
}
