import type { ProducerState } from '../../src/core/log/derived/producers/producer-entry.ts';
import {
  kafkaEncoder,
  ownEncoder,
  type ProducerEncoder,
  type SavedAborts,
} from '../../src/core/log/derived/producers/producer-snapshot.ts';

/** The content of both snapshot files. */
export function encodeProducers(
  states: Iterable<ProducerState>,
  aborts?: SavedAborts,
): { kafka: Uint8Array; own: Uint8Array } {
  const encode = (encoder: ProducerEncoder): Uint8Array => {
    for (const state of states) encoder.add(state);
    return encoder.finish();
  };
  return { kafka: encode(kafkaEncoder(0)), own: encode(ownEncoder(0, aborts)) };
}
