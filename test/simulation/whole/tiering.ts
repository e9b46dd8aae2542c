import { SimulatedBucket } from '../env/simulated-bucket.ts';
import { bucketFaults } from '../tiers/bucket-faults.ts';
import { BucketWatch } from '../tiers/bucket-watch.ts';
import type { Company } from './company.ts';

/** The sweep of a purged topic runs once, so no write to the bucket may be later than this. */
export const DELETE_DELAY_MS = 1_500;

export const TIER_COUNTS: readonly string[] = [
  'evicted a segment',
  'reads of chunks',
  'removed objects from the bucket',
  'removed the objects of a purged topic',
  'a replica begins behind the records that its leader has evicted',
];

/** Records leave the disks within about a second, so most steps meet cold ones. */
const TIERED = { 'remote.storage.enable': 'true', 'segment.ms': 300, 'local.retention.bytes': 0 };

/** Gives a quarter of the seeds a bucket with faults. Returns what draws the settings of a topic. */
export function drawTiers(company: Company): () => Partial<typeof TIERED> {
  const { world } = company;
  const random = world.scene.random.fork('tiers');
  if (!random.chance(0.25)) return () => ({});
  const bucket = new SimulatedBucket();
  world.cluster.bucket = bucket;
  bucket.fateOf = bucketFaults(world, (name) => company.count(name), DELETE_DELAY_MS);
  new BucketWatch(world.cluster, world.ids, (checker, problem) =>
    company.report([{ checker, problem }]),
  );
  return () => (random.chance(0.8) ? TIERED : {});
}
