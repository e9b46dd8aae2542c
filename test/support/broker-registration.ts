import { supportedFeatures } from '../../src/base/model/features.ts';
import { brokerEpoch, nodeId } from '../../src/base/model/ids.ts';
import type { BrokerRegistration } from '../../src/core/controller/brokers/register-broker.ts';
import type { RegisterBrokerRecord } from '../../src/core/metadata/metadata-records.ts';

/** Knows of every broker epoch that there can be. */
const NEWEST = brokerEpoch(Number.MAX_SAFE_INTEGER);

/** A broker that need not wait for a heartbeat, whose disk is never an old copy. */
export const registrationOf = (
  id: number,
  incarnationId: string,
  more: Partial<BrokerRegistration> = {},
): BrokerRegistration => ({
  nodeId: nodeId(id),
  incarnationId,
  directoryId: `d${id}`,
  host: 'localhost',
  port: 9095,
  rack: '',
  listeners: [],
  peerAddress: '',
  features: supportedFeatures,
  isFenced: false,
  previousBrokerEpoch: NEWEST,
  lossyTopics: [],
  ...more,
});

/** A registration in the log of the metadata. */
export const registrationRecord = (
  id: number,
  epoch: number,
  more: Partial<RegisterBrokerRecord> = {},
): RegisterBrokerRecord => ({
  type: 'register-broker',
  nodeId: nodeId(id),
  brokerEpoch: brokerEpoch(epoch),
  incarnationId: `i${epoch}`,
  directoryId: 'd',
  host: 'h',
  port: 1,
  rack: '',
  listeners: [],
  peerAddress: '',
  features: [],
  state: 'unfenced',
  statePosition: epoch,
  servedEpoch: brokerEpoch(epoch),
  ...more,
});
