import type { SimulatedRandom } from '../env/simulated-random.ts';
import { type LastingTopic, lasting } from '../topics.ts';

/**
 * Topics of three replicas that promise different things; always one that is as topics are by
 * default, and one that loses records on request.
 */
export function drawClusterTopics(random: SimulatedRandom, hasOlderDisk = false): LastingTopic[] {
  const possible = hasOlderDisk ? [strict, capped] : [loose, strict, cached, capped];
  const kinds = possible.filter(() => random.chance(0.35));
  return [plain, trimmed, ...kinds].map((draw) => draw(random));
}

const plain = (random: SimulatedRandom): LastingTopic =>
  lasting('plain', random, { changes: ['settings'] });

/** One replica is enough for an acknowledgement. */
const loose = (random: SimulatedRandom): LastingTopic =>
  lasting('loose', random, { configs: { 'min.insync.replicas': '1' } });

/** All replicas are needed for one. */
const strict = (random: SimulatedRandom): LastingTopic =>
  lasting('strict', random, { configs: { 'min.insync.replicas': '3' } });

/** What is acknowledged may be lost if the power of several nodes fails. */
const cached = (random: SimulatedRandom): LastingTopic =>
  lasting('cached', random, { durability: 'replicated' });

/** Loses records on request. */
const trimmed = (random: SimulatedRandom): LastingTopic =>
  lasting('trimmed', random, { changes: ['delete records'] });

/**
 * Loses them by size: who was away for long finds that the log begins later now than its own ends.
 */
const capped = (random: SimulatedRandom): LastingTopic => {
  const beyondBytes = random.pick([16_000, 40_000]);
  const configs = { 'retention.bytes': String(beyondBytes) };
  return lasting('capped', random, { expiry: { beyondBytes }, configs });
};
