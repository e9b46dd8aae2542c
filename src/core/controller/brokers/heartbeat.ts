import type { DiskReport } from '../../../base/model/disk-report.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import { isTooOld, tooOldText } from '../../../base/model/features.ts';
import type { BrokerEpoch, DamagedReplica, NodeId } from '../../../base/model/ids.ts';
import type { ListClusterEventsResponse } from '../../../base/rpc/generated/varve/v1/admin.ts';
import type { WriteResult } from '../../coordinator/coordinator-runtime.ts';
import { type BrokerImage, isActive, type MetadataImage } from '../../metadata/image.ts';
import type { BrokerState, MetadataRecord } from '../../metadata/metadata-records.ts';
import { holdRecords } from '../../metadata/repair.ts';
import { giveUpReplicas, resignSome } from '../partitions/partition-changes.ts';
import { isCordoned } from './cordon.ts';
import { recordsOfState } from './fence-brokers.ts';

export interface BrokerHeartbeat {
  readonly nodeId: NodeId;
  readonly brokerEpoch: BrokerEpoch;
  /** The broker has stored and applied all metadata records below this position. */
  readonly currentPosition: number;
  /** The broker cannot serve, for example because its disk is out of service. */
  readonly wantsFence: boolean;
  /** The broker wants to stop. Its leaderships must move first. */
  readonly wantsShutdown: boolean;
  /** The replicas on the broker that have lost safe records. */
  readonly damaged: readonly DamagedReplica[];
  /** Its replicas with acknowledged records that their leaders lack. Not every heartbeat has them. */
  readonly conflicts?: readonly DamagedReplica[];
  /** The newest event of the cluster that the broker has. */
  readonly lastEventId?: number | undefined;
  /** The longest recent pause of the broker's event loop. */
  readonly pauseMs?: number | undefined;
  /** Missing until the broker has measured its disk. */
  readonly disk?: DiskReport | undefined;
  /** Its wall clock. */
  readonly clockMs?: number | undefined;
}

export interface HeartbeatResponse {
  readonly isFenced: boolean;
  /** The broker has applied its registration and the last change of its state. */
  readonly isCaughtUp: boolean;
  /** A broker that wants to stop may do so now. If false, it asks again. */
  readonly shouldShutdown: boolean;
  /** The events after `lastEventId`, if there are any. */
  readonly news?: ListClusterEventsResponse | undefined;
  /** The wall clocks of the other brokers. */
  readonly otherClocksMs?: readonly number[];
}

/**
 * Brings a broker into service when it has applied its own registration. Its disk then has the new
 * broker epoch, so it leads nothing under an old one. The broker can also ask to be fenced.
 *
 * After it was fenced, it must first have applied that too. It has then given up its leaderships,
 * and no delayed heartbeat can bring it back, perhaps after it has stopped.
 *
 * @throws ApiError STALE_BROKER_EPOCH if another incarnation has registered, or the broker was
 * unregistered or is too old for the cluster. That ends its process
 */
export function heartbeat(
  image: MetadataImage,
  beat: BrokerHeartbeat,
): WriteResult<MetadataRecord, HeartbeatResponse> {
  const { nodeId, brokerEpoch, currentPosition } = beat;
  const broker = image.brokers.get(nodeId);
  if (broker?.brokerEpoch !== brokerEpoch) {
    const known = broker === undefined ? 'it is not registered' : `it is ${broker.brokerEpoch}`;
    throw new ApiError(
      Errors.STALE_BROKER_EPOCH,
      `broker ${nodeId} comes with broker epoch ${brokerEpoch}, ${known}; it has to register anew`,
    );
  }
  if (isTooOld(broker)) throw new ApiError(Errors.STALE_BROKER_EPOCH, tooOldText([nodeId]));
  const isCaughtUp = currentPosition > broker.statePosition;
  const given = giveUpReplicas(image, nodeId, beat.damaged);
  if (given.length > 0) {
    // Damaged replicas are handled before the state, so that the broker does not lead them when it
    // comes into service.
    const isFenced = broker.state === 'fenced';
    return { records: given, response: { isFenced, isCaughtUp, shouldShutdown: false } };
  }
  const { state, records } = nextState(image, broker, beat, isCaughtUp);
  const isFenced = state === 'fenced';
  const shouldShutdown = beat.wantsShutdown && isFenced;
  // A drain has given up the replicas that leave. Their node sets their files aside.
  const isDrained = ({ topicId, partition }: DamagedReplica): boolean =>
    isCordoned(image, nodeId) &&
    image.topics.get(topicId)?.partitions[partition]?.removing.includes(nodeId) === true;
  const holds = (beat.conflicts ?? [])
    .filter((each) => !isDrained(each))
    .flatMap(({ topicId, partition }) => holdRecords(image, topicId, partition, [nodeId]));
  return { records: [...holds, ...records], response: { isFenced, isCaughtUp, shouldShutdown } };
}

/**
 * One step of `heartbeat`. A broker that asks to leave service first leaves `limit` partitions at a
 * time, as in `fenceStep`. The response is null until the last step.
 */
export function heartbeatStep(
  image: MetadataImage,
  beat: BrokerHeartbeat,
  limit: number,
): WriteResult<MetadataRecord, HeartbeatResponse | null> {
  const broker = image.brokers.get(beat.nodeId);
  const serves = isActive(broker) && broker?.brokerEpoch === beat.brokerEpoch;
  if (!serves || !wantsToLeave(beat) || beat.damaged.length > 0) return heartbeat(image, beat);
  const records = resignSome(image, new Set([beat.nodeId]), limit);
  return records.length === limit ? { records, response: null } : heartbeat(image, beat);
}

export const wantsToLeave = (beat: BrokerHeartbeat): boolean =>
  beat.wantsShutdown || beat.wantsFence;

/** Why a heartbeat has led to these records. */
export function reasonOfHeartbeat(
  { nodeId, wantsShutdown, wantsFence, damaged }: BrokerHeartbeat,
  records: readonly MetadataRecord[],
): string {
  if (damaged.length > 0 && !records.some(({ type }) => type === 'broker-change'))
    return `broker ${nodeId} has found damaged replicas`;
  if (wantsShutdown) return `broker ${nodeId} is being stopped`;
  if (wantsFence) return `the disk of broker ${nodeId} hangs (log.flush.stall.ms)`;
  return `broker ${nodeId} sends heartbeats, and has caught up with the metadata`;
}

interface StateChange {
  readonly state: BrokerState;
  readonly records: readonly MetadataRecord[];
}

function nextState(
  image: MetadataImage,
  broker: BrokerImage,
  { wantsFence, wantsShutdown }: BrokerHeartbeat,
  isCaughtUp: boolean,
): StateChange {
  const { state } = broker;
  if (wantsShutdown && state === 'unfenced') return shutdown(image, broker);
  if (wantsShutdown || wantsFence) return changed(image, broker, 'fenced');
  return state === 'fenced' && isCaughtUp
    ? changed(image, broker, 'unfenced')
    : { state, records: [] };
}

/**
 * Leaves the broker in service until the next heartbeat, so that the new leaders can learn of their
 * role. Clients can still reach it meanwhile.
 */
function shutdown(image: MetadataImage, broker: BrokerImage): StateChange {
  const leaving = changed(image, broker, 'shutting-down');
  const isHandedOver = leaving.records.some(
    (record) => record.type === 'partition-change' && record.leader !== null,
  );
  return isHandedOver ? leaving : changed(image, broker, 'fenced');
}

const changed = (image: MetadataImage, broker: BrokerImage, state: BrokerState): StateChange => ({
  state,
  records: broker.state === state ? [] : recordsOfState(image, [broker], state),
});
