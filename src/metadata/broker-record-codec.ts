import { type ByteReader, CorruptError } from '../codec/reader.ts';
import type { ByteWriter } from '../codec/writer.ts';
import type { FeatureRange } from '../model/features.ts';
import { brokerEpoch, nodeId } from '../model/ids.ts';
import type {
  BrokerChangeRecord,
  BrokerDegradedRecord,
  BrokerListener,
  BrokerState,
  RegisterBrokerRecord,
  UnregisterBrokerRecord,
} from './metadata-records.ts';
import {
  NONE,
  readBrokerEpoch,
  readCount,
  readPort,
  readText,
  writeText,
} from './record-fields.ts';

/** The size of a listener and of a feature whose texts are empty. */
const MIN_LISTENER_BYTES = 16;
const MIN_FEATURE_BYTES = 8;
/** The index of a state, role or cause is its number on disk. */
const states: readonly BrokerState[] = ['fenced', 'unfenced', 'shutting-down'];
const lostRoles = ['voter', 'observer'] as const;
const causes: readonly BrokerDegradedRecord['cause'][] = [null, 'slow-disk', 'full-disk'];

/**
 * Version 3 is only written for a lost data directory. Nodes that know only metadata version 2 can
 * read all other registrations.
 */
export const registrationVersion = ({ lostAs }: RegisterBrokerRecord): number =>
  lostAs === undefined ? 2 : 3;

export function writeRegisterBroker(out: ByteWriter, record: RegisterBrokerRecord): void {
  out.int32(record.nodeId);
  out.int64(record.brokerEpoch);
  writeText(out, record.incarnationId);
  writeText(out, record.directoryId);
  writeText(out, record.host);
  out.int32(record.port);
  writeText(out, record.rack);
  writeRegistrationDetails(out, record);
  if (record.lostAs !== undefined) out.int8(lostRoles.indexOf(record.lostAs));
}

export function writeIncarnation(
  out: ByteWriter,
  { nodeId: node, brokerEpoch: epoch }: Pick<BrokerChangeRecord, 'nodeId' | 'brokerEpoch'>,
): void {
  out.int32(node);
  out.int64(epoch);
}

export const writeState = (out: ByteWriter, state: BrokerState): void =>
  out.int8(states.indexOf(state));

export function readRegisterBroker(reader: ByteReader, version: number): RegisterBrokerRecord {
  return {
    type: 'register-broker',
    nodeId: nodeId(readCount(reader)),
    brokerEpoch: readBrokerEpoch(reader),
    incarnationId: readText(reader),
    directoryId: readText(reader),
    host: readText(reader),
    port: readPort(reader),
    rack: readText(reader),
    ...readRegistrationDetails(reader),
    ...(version === 2 ? {} : { lostAs: readLostRole(reader) }),
  };
}

function readLostRole(reader: ByteReader): (typeof lostRoles)[number] {
  const number = reader.int8();
  const role = lostRoles[number];
  if (role === undefined) throw new CorruptError(`a lost broker had the role ${number}`);
  return role;
}

type RegistrationDetails = Pick<
  RegisterBrokerRecord,
  'listeners' | 'peerAddress' | 'features' | 'state' | 'statePosition' | 'servedEpoch'
>;

function writeRegistrationDetails(out: ByteWriter, details: RegistrationDetails): void {
  out.int32(details.listeners.length);
  for (const { name, host, port, securityProtocol } of details.listeners) {
    writeText(out, name);
    writeText(out, host);
    out.int32(port);
    writeText(out, securityProtocol);
  }
  writeText(out, details.peerAddress);
  out.int32(details.features.length);
  for (const { name, min, max } of details.features) {
    writeText(out, name);
    out.int16(min);
    out.int16(max);
  }
  writeState(out, details.state);
  out.int64(details.statePosition);
  out.int64(details.servedEpoch);
}

function readRegistrationDetails(reader: ByteReader): RegistrationDetails {
  const listeners: BrokerListener[] = [];
  for (let left = reader.count(reader.int32(), MIN_LISTENER_BYTES); left > 0; left--) {
    listeners.push({
      name: readText(reader),
      host: readText(reader),
      port: readPort(reader),
      securityProtocol: readText(reader),
    });
  }
  const peerAddress = readText(reader);
  const features: FeatureRange[] = [];
  for (let left = reader.count(reader.int32(), MIN_FEATURE_BYTES); left > 0; left--) {
    const range = { name: readText(reader), min: reader.int16(), max: reader.int16() };
    if (range.min < 1 || range.max < range.min) {
      throw new CorruptError(`a broker claims levels ${range.min} to ${range.max} of a feature`);
    }
    features.push(range);
  }
  const state = readState(reader);
  const statePosition = reader.int64();
  if (statePosition < 0) throw new CorruptError(`a state is of position ${statePosition}`);
  const servedEpoch = reader.int64();
  if (servedEpoch < NONE) throw new CorruptError(`a broker has served in epoch ${servedEpoch}`);
  const details = { listeners, peerAddress, features, state, statePosition };
  return { ...details, servedEpoch: brokerEpoch(servedEpoch) };
}

export function readBrokerChange(reader: ByteReader): BrokerChangeRecord {
  return { type: 'broker-change', ...readIncarnation(reader), state: readState(reader) };
}

export function writeBrokerDegraded(out: ByteWriter, record: BrokerDegradedRecord): void {
  writeIncarnation(out, record);
  out.int8(causes.indexOf(record.cause));
}

export function readBrokerDegraded(reader: ByteReader): BrokerDegradedRecord {
  const incarnation = readIncarnation(reader);
  const number = reader.int8();
  const cause = causes[number];
  if (cause === undefined) throw new CorruptError(`a broker is degraded for cause ${number}`);
  return { type: 'broker-degraded', ...incarnation, cause };
}

export function readUnregisterBroker(reader: ByteReader): UnregisterBrokerRecord {
  return { type: 'unregister-broker', ...readIncarnation(reader) };
}

function readIncarnation(reader: ByteReader): Pick<BrokerChangeRecord, 'nodeId' | 'brokerEpoch'> {
  return { nodeId: nodeId(readCount(reader)), brokerEpoch: readBrokerEpoch(reader) };
}

function readState(reader: ByteReader): BrokerState {
  const number = reader.int8();
  const state = states[number];
  if (state === undefined) throw new CorruptError(`a broker is in state ${number}`);
  return state;
}
