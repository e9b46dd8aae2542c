import { ApiError, Errors } from '../../../base/model/errors.ts';
import {
  type BrokerEpoch,
  brokerEpoch,
  NO_BROKER_EPOCH,
  type NodeId,
  type TopicId,
} from '../../../base/model/ids.ts';
import type { WriteResult } from '../../coordinator/coordinator-runtime.ts';
import type { BrokerImage, MetadataImage, TopicImage } from '../../metadata/image.ts';
import type { MetadataRecord, RegisterBrokerRecord } from '../../metadata/metadata-records.ts';
import { lostDisk } from '../../quorum/bootstrap/lost-disk.ts';
import {
  hasReplicas,
  resignLeaderships,
  takeLeaderships,
} from '../partitions/partition-changes.ts';
import { checkFeatures } from '../settings/feature-levels.ts';

export interface BrokerRegistration
  extends Omit<BrokerImage, 'brokerEpoch' | 'state' | 'statePosition' | 'servedEpoch'> {
  /**
   * Whether the broker starts fenced, and a heartbeat brings it into service. By default it does if
   * the cluster has other brokers. A single broker need not wait.
   */
  readonly isFenced?: boolean;
  /** The last broker epoch that is on the broker's disk; -1 for none. */
  readonly previousBrokerEpoch: BrokerEpoch;
  /** Topics that may have lost acknowledged records, which were only in the page cache. */
  readonly lossyTopics: readonly TopicId[];
}

/**
 * Registers a new incarnation of a broker with `position` as its broker epoch. In the same write
 * the broker gives up the partitions that its previous incarnation led, or continues to lead them
 * under a higher leader epoch. Followers may hold records of the old epoch that the broker has lost
 * in a power cut. The new epoch lets them tell those from new records. A repetition by the same
 * incarnation gets the same response.
 *
 * @param hasSession whether the active controller still hears from the broker with this id
 * @throws ApiError INVALID_REQUEST, DUPLICATE_BROKER_REGISTRATION, UNSUPPORTED_VERSION
 */
export function registerBroker(
  image: MetadataImage,
  position: number,
  registration: BrokerRegistration,
  hasSession: boolean,
): WriteResult<MetadataRecord, BrokerEpoch> {
  checkRegistration(registration);
  const { nodeId, incarnationId, features, lossyTopics } = registration;
  const known = image.brokers.get(nodeId);
  if (known?.incarnationId === incarnationId) return { records: [], response: known.brokerEpoch };
  if (known !== undefined) checkDirectory(image, known, registration, hasSession);
  checkFeatures(nodeId, features, image.features);
  const epoch = brokerEpoch(position);
  const lossy = new Set(lossyTopics);
  const hasLost = ({ topicId }: TopicImage): boolean => lossy.has(topicId);
  const record = recordOf(image, registration, epoch);
  // A fenced broker has resigned already. To do it again would take it out of an in-sync set that
  // it shares with the brokers that died with it.
  const scope =
    known?.state === 'fenced' ? { topics: [...image.topics.values()].filter(hasLost) } : {};
  const records =
    record.state === 'unfenced'
      ? [record, ...takeLeaderships(image, nodeId)]
      : [...resignLeaderships(image, new Set([nodeId]), hasLost, scope), record];
  return { records, response: epoch };
}

function recordOf(
  image: MetadataImage,
  registration: BrokerRegistration,
  epoch: BrokerEpoch,
): RegisterBrokerRecord {
  const { isFenced, previousBrokerEpoch: _, lossyTopics: __, machine, ...rest } = registration;
  const broker = machine ? { ...rest, machine } : rest;
  const { nodeId, directoryId } = broker;
  const start = { brokerEpoch: epoch, statePosition: epoch };
  const record = { type: 'register-broker', ...broker, ...start } as const;
  const known = image.brokers.get(nodeId);
  const hasOthers = image.brokers.size > (known === undefined ? 0 : 1);
  if (!(isFenced ?? hasOthers)) return { ...record, state: 'unfenced', servedEpoch: epoch };
  const servedEpoch = known?.directoryId === directoryId ? known.servedEpoch : NO_BROKER_EPOCH;
  return { ...record, state: 'fenced', servedEpoch };
}

/** Whether the broker with this id has its replicas in another data directory, which still counts. */
export function hasOtherDirectory(
  image: MetadataImage,
  nodeId: NodeId,
  directoryId: string,
): boolean {
  const known = image.brokers.get(nodeId);
  const isOther = known !== undefined && known.directoryId !== directoryId;
  return isOther && known.lostAs === undefined && hasReplicas(image, nodeId);
}

/** Refuses a data directory that lacks records which the registered one has. */
function checkDirectory(
  image: MetadataImage,
  known: BrokerImage,
  { nodeId, directoryId, previousBrokerEpoch }: BrokerRegistration,
  hasSession: boolean,
): void {
  if (known.lostAs !== undefined) return;
  if (known.directoryId === directoryId) {
    if (previousBrokerEpoch >= known.servedEpoch) return;
    throw new ApiError(
      Errors.INVALID_REQUEST,
      `broker ${nodeId} comes with an older copy of data directory ${directoryId}: it knows of broker epoch ${previousBrokerEpoch}, ` +
        `and has served in epoch ${known.servedEpoch}; ${lostDisk(nodeId)}`,
    );
  }
  if (hasSession) {
    throw new ApiError(
      Errors.DUPLICATE_BROKER_REGISTRATION,
      `broker ${nodeId} is alive with data directory ${known.directoryId}, and another one comes under its id ` +
        `with ${directoryId}: give each a node id of its own`,
    );
  }
  if (!hasReplicas(image, nodeId)) return;
  throw new ApiError(
    Errors.INVALID_REQUEST,
    `broker ${nodeId} has partitions in data directory ${known.directoryId} and comes with ` +
      `${directoryId}: ${lostDisk(nodeId)}`,
  );
}

function checkRegistration(registration: BrokerRegistration): void {
  const { nodeId, host, port, rack, incarnationId, directoryId } = registration;
  const { listeners, features, peerAddress } = registration;
  const texts = [host, rack, registration.machine ?? '', incarnationId, directoryId, peerAddress];
  for (const { name, host: to, securityProtocol } of listeners) {
    texts.push(name, to, securityProtocol);
  }
  const addresses = [{ host, port }, ...listeners];
  const badPort = addresses.find((each) => !isPort(each.port))?.port;
  const badRange = features.find(({ min, max }) => !isLevel(min) || !isLevel(max) || max < min);
  const names = new Set(listeners.map(({ name }) => name));
  texts.push(...features.map(({ name }) => name));
  const faults: readonly (readonly [isThere: boolean, what: string])[] = [
    [addresses.some((each) => each.host === ''), 'its host is empty'],
    [badPort !== undefined, `its port is ${badPort}, give from 1 to 65535`],
    [names.size < listeners.length, 'it has two listeners of one name'],
    [
      badRange !== undefined,
      `it supports levels ${badRange?.min} to ${badRange?.max} of a feature`,
    ],
    [!texts.every((text) => text.isWellFormed()), 'a text of it is not Unicode'],
  ];
  const broken = faults.find(([isThere]) => isThere)?.[1];
  if (broken !== undefined) {
    throw new ApiError(Errors.INVALID_REQUEST, `broker ${nodeId} cannot register: ${broken}`);
  }
}

const isPort = (port: number): boolean => Number.isInteger(port) && port >= 1 && port <= 65_535;
const isLevel = (level: number): boolean =>
  Number.isInteger(level) && level >= 1 && level <= 32_767;
