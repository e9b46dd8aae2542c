import type { ClusterWorld } from '../cluster/cluster-world.ts';
import type { BucketFate, SimulatedBucket } from '../env/simulated-bucket.ts';

const KINDS = ['fails', 'loses an answer', 'is slow', 'acts after it has failed'] as const;

export const BUCKET_COUNTS: readonly string[] = [
  ...[...KINDS, 'hangs'].map((kind) => `the bucket ${kind}`),
  'crashes aimed at a write to the bucket',
];

/**
 * In the storm single requests go wrong, and in outages all those of a node or of the cluster.
 *
 * @param latestMs if given, no request takes longer, and so none hangs
 */
export function bucketFaults(
  world: ClusterWorld,
  count: (name: string) => void,
  latestMs?: number,
): SimulatedBucket['fateOf'] {
  const { scheduler } = world.cluster;
  const random = world.scene.random.fork('bucket');
  const share = random.pick([0, 0.02, 0.1]);
  const outages = Array.from({ length: random.below(4) }, () => {
    const fromMs = random.between(2_000, 15_000);
    const ids = random.chance(0.5) ? world.ids : [random.pick(world.ids)];
    return { fromMs, toMs: fromMs + random.between(200, 4_000), ids, kind: random.pick(KINDS) };
  });
  // A broker waits up to a minute for such a request, which doubles the cost of a seed.
  let hangs = latestMs === undefined && random.chance(0.1) ? 2 : 0;
  let crashes = random.below(3);
  const lateMs = () => random.below(random.pick([300, 1_500, latestMs ?? 6_000]));
  const fates: Record<(typeof KINDS)[number], () => BucketFate> = {
    fails: () => ({ loses: 'request' }),
    'loses an answer': () => ({ loses: 'answer' }),
    'is slow': () => ({ afterMs: lateMs() }),
    'acts after it has failed': () => ({ afterMs: lateMs(), loses: 'connection' }),
  };
  const crash = (id: number): void => {
    if (world.isHealed || !world.isAlive(id)) return;
    count('crashes aimed at a write to the bucket');
    world.crash(id, random.pick(['process', 'power']));
    scheduler.after(random.between(20, 4_000), () => {
      if (!world.isHealed && !world.isAlive(id)) world.start(id);
    });
  };
  return ({ nodeId, operation, name }) => {
    if (operation === 'get' && name.endsWith('.chunk')) count('reads of chunks');
    if (world.isHealed) return undefined;
    // An empty bucket belongs to whoever comes first, even to a copy.
    if (!world.ids.includes(nodeId))
      return world.cluster.bucket!.objects.size === 0 ? fates.fails() : undefined;
    if (operation === 'put' && random.chance(0.02) && crashes-- > 0) {
      scheduler.after(random.below(40), () => crash(nodeId));
      return random.chance(0.5) ? { afterMs: lateMs() } : undefined;
    }
    if (random.chance(0.01) && hangs-- > 0) {
      count('the bucket hangs');
      return { afterMs: Number.POSITIVE_INFINITY };
    }
    const outage = outages.find(
      ({ fromMs, toMs, ids }) =>
        fromMs <= world.nowMs && world.nowMs < toMs && ids.includes(nodeId),
    );
    const kind = outage?.kind ?? (random.chance(share) ? random.pick(KINDS) : undefined);
    if (kind === undefined) return { afterMs: random.between(1, 15) };
    count(`the bucket ${kind}`);
    return fates[kind]();
  };
}
