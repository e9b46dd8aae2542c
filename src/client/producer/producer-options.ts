import { Compression, type CompressionName } from '../../base/codec/compression.ts';
import { Acks } from '../../base/rpc/generated/varve/v1/log.codec.ts';
import type { ProducerOptions } from '../api/producer.ts';
import type { Serialization } from '../api/serialization.ts';
import { argumentError } from '../errors.ts';
import { milliseconds, oneOf, onlyKnown, wholeNumber } from '../options.ts';
import { type PartitionChoice, partitionChoice } from './partitioner.ts';
import type { RecordAccumulatorSettings } from './record-accumulator.ts';
import type { SenderSettings } from './sender.ts';

export type ProducerSettings = RecordAccumulatorSettings &
  SenderSettings & { readonly partitioner?: PartitionChoice | undefined };

const MAX_MESSAGE_BYTES = 1024 * 1024;
/** The factor by which a batch may grow while it cannot be sent. */
const MAX_GROWTH = 4;
/** Batches of one producer that a broker remembers, to recognise them when they come again. */
export const REMEMBERED_BATCHES = 5;

/** Limits that the client has learned from the cluster. */
export interface ProducerLimits {
  readonly requestTimeoutMs: number;
  /** Largest batch that a broker takes in one message. */
  readonly maxBatchBytes: number;
}

export const producerOptionNames: { readonly [name in keyof Required<ProducerOptions>]: true } = {
  key: true,
  value: true,
  lingerMs: true,
  alwaysLinger: true,
  batchBytes: true,
  compression: true,
  acks: true,
  idempotent: true,
  deliveryTimeoutMs: true,
  requestTimeoutMs: true,
  bufferBytes: true,
  maxInFlight: true,
  partitioner: true,
};

/** Checks the options and fills in what is not given. */
export function producerSettings(
  options: ProducerOptions<Serialization, Serialization>,
  limits: ProducerLimits,
): ProducerSettings {
  onlyKnown('a producer', options, producerOptionNames);
  const { maxBatchBytes } = limits;
  const { lingerMs = 5, deliveryTimeoutMs = 120_000, acks = 'all', idempotent = true } = options;
  const { requestTimeoutMs = limits.requestTimeoutMs, compression = 'none' } = options;
  const { batchBytes = 256 * 1024, bufferBytes = 32 * 1024 * 1024, maxInFlight = 5 } = options;
  if (idempotent && maxInFlight > REMEMBERED_BATCHES) {
    throw argumentError(
      `maxInFlight is ${maxInFlight}; an idempotent producer can have ${REMEMBERED_BATCHES} at most, since brokers remember that many batches`,
    );
  }
  const { alwaysLinger = false } = options;
  if (typeof alwaysLinger !== 'boolean')
    throw argumentError('alwaysLinger must be true or false; give the time as lingerMs');
  if (alwaysLinger && lingerMs >= deliveryTimeoutMs)
    throw argumentError(
      `with alwaysLinger, lingerMs (${lingerMs}) must be below deliveryTimeoutMs (${deliveryTimeoutMs}), or records would expire before they are sent`,
    );
  const fullBytes = Math.min(wholeNumber('batchBytes', batchBytes, { min: 1024 }), maxBatchBytes);
  const messageBytes = Math.min(MAX_MESSAGE_BYTES, maxBatchBytes);
  return {
    lingerMs: milliseconds('lingerMs', lingerMs, 0),
    alwaysLinger,
    deliveryTimeoutMs: milliseconds('deliveryTimeoutMs', deliveryTimeoutMs, 1),
    requestTimeoutMs: wholeNumber('requestTimeoutMs', requestTimeoutMs, {
      min: 1,
      max: 2 ** 31 - 1,
    }),
    acks: oneOf('acks', acks, ['all', 'leader']) === 'all' ? Acks.all : Acks.leader,
    isIdempotent: idempotent,
    compression: Compression[oneOf('compression', compression, compressions)],
    batchBytes: fullBytes,
    mostBatchBytes: Math.max(fullBytes, Math.min(MAX_GROWTH * fullBytes, messageBytes)),
    bufferBytes: wholeNumber('bufferBytes', bufferBytes, { min: 1024 }),
    maxInFlight: wholeNumber('maxInFlight', maxInFlight, { min: 1 }),
    messageBytes,
    partitioner:
      options.partitioner === undefined ? undefined : partitionChoice(options.partitioner),
  };
}

const compressions = Object.keys(Compression) as CompressionName[];
