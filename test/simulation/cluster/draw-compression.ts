import type { SimulatedRandom } from '../env/simulated-random.ts';

/** gzip and zstd come most often, as their batches wait for a thread. */
const TYPES = ['gzip', 'gzip', 'zstd', 'zstd', 'lz4', 'snappy', 'uncompressed'];

/** Gives a third of the seeds topics that compress. Returns what draws the setting of a topic. */
export function drawCompression(ofScene: SimulatedRandom): () => Record<string, string> {
  const random = ofScene.fork('compression');
  return random.chance(1 / 3) ? () => ({ 'compression.type': random.pick(TYPES) }) : () => ({});
}
