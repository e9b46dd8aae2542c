import type { BucketClaim } from '../../core/metadata/tiers.ts';
import { isKind, numberIn, objectName } from './format/object-names.ts';

/** A cluster as it runs now. */
export type Claimant = Pick<BucketClaim, 'clusterId' | 'places'>;

export type Verdict =
  /** The bucket shows this claim of the cluster: its newest, or the one before. */
  | { readonly state: 'owned'; readonly name: string }
  /** The cluster may write its claim. */
  | { readonly state: 'unclaimed' }
  | { readonly state: 'foreign'; readonly reason: string };

export const claimName = ({
  generation,
  token,
}: Pick<BucketClaim, 'generation' | 'token'>): string => objectName(generation, token, 'claim');

/** Earlier claims say nothing, so a write that arrives late does no harm. */
export function newestClaims(names: Iterable<string>): string[] {
  const claims = [...names].filter((name) => isKind(name, 'claim'));
  const newest = claims.reduce((max, name) => Math.max(max, numberIn(name)), 0);
  return claims.filter((name) => numberIn(name) === newest);
}

const ADOPT = 'if no other cluster uses it any more, run "varve tier adopt"';

const foreign = (reason: string): Verdict => ({ state: 'foreign', reason });

/**
 * Whether a cluster owns the bucket that has these claims. Of two copies, the first to renew wins.
 * If both renew at once, both lose.
 */
export function judge(
  claim: BucketClaim | undefined,
  { clusterId, places }: Claimant,
  names: Iterable<string>,
): Verdict {
  const [name, rival] = newestClaims(names);
  if (claim === undefined)
    return name === undefined
      ? { state: 'unclaimed' }
      : foreign(
          'another cluster has claimed the bucket; give each cluster its own remote.storage.url, also one that is restored from a backup',
        );
  if (claim.clusterId !== clusterId)
    return foreign(`this cluster was recovered from the one that owns the bucket; ${ADOPT}`);
  if (!places.some((place) => claim.places.includes(place)))
    return foreign(
      `all nodes have moved, so this may be a copy of the cluster that owns the bucket; ${ADOPT}`,
    );
  const { generation, firstGeneration, previousToken } = claim;
  const own = [claim, { generation: generation - 1, token: previousToken }].map(claimName);
  if (name !== undefined && own.includes(name) && rival === undefined)
    return { state: 'owned', name };
  if (generation === firstGeneration && (name === undefined || numberIn(name) < generation))
    return { state: 'unclaimed' };
  if (name === undefined)
    return foreign(
      'the bucket lacks the claim of this cluster; all nodes need the remote.storage.url and the key of the first upload, and a folder must be mounted and shared',
    );
  return foreign(
    `a copy of this cluster has claimed the bucket, or one of the two was set back in time; ${ADOPT}`,
  );
}
