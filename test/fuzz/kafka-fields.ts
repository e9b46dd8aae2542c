import { servedApis } from '../../src/api/kafka/api-table.ts';
import { readClientId, readRequestHeader } from '../../src/api/kafka/request-header.ts';
import { includes } from '../../src/api/kafka/versions.ts';
import { ByteReader } from '../../src/base/codec/reader.ts';
import type { SimulatedRandom } from '../simulation/env/simulated-random.ts';
import { codecOf, decoded, encoded } from '../support/kafka-messages.ts';
import { FUZZED_TOPIC } from './recording.ts';

/** -1 often means none, and a check for it may forget what lies below. */
const SMALL = [-2, -1, 0, 1, 2];
const LARGE = [0x7fff, 0x7fff_ffff, -0x8000_0000, Number.MAX_SAFE_INTEGER];

/**
 * A well-formed request with odd values in some fields. Mutated bytes seldom change several fields
 * and still pass the decoder, so they seldom reach what a coordinator stores.
 */
export function withOddFields(random: SimulatedRandom, frame: Uint8Array): Uint8Array {
  const reader = new ByteReader(frame);
  const { apiKey, apiVersion } = readRequestHeader(reader);
  const api = servedApis.find(({ key }) => key === apiKey)!;
  if (!includes(api.versions, apiVersion)) return frame;
  readClientId(reader, includes(api.flexible, apiVersion));
  const codec = codecOf(api, apiVersion, 'request');
  const message = changed(random, decoded(codec, frame.subarray(reader.position)));
  return Buffer.concat([frame.subarray(0, reader.position), encoded(codec, message)]);
}

function changed<T>(random: SimulatedRandom, value: T): T;
function changed(random: SimulatedRandom, value: unknown): unknown {
  if (typeof value === 'number') return random.pick(random.pick([[value], SMALL, SMALL, LARGE]));
  if (typeof value === 'string') return random.pick([value, FUZZED_TOPIC, `n${random.below(999)}`]);
  if (Array.isArray(value)) return value.map((item) => changed(random, item));
  if (value?.constructor !== Object) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, field]) => [name, changed(random, field)]),
  );
}
