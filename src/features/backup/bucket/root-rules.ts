import { EPOCH_GAP } from '../../../core/metadata/recovery-gaps.ts';
import { numberIn, stampIn } from '../../tiers/format/object-names.ts';
import type { PartitionDescription } from '../../tiers/format/topic-description.ts';

// A leader writes a root before the controller commits it, so a bucket also has roots that never
// counted. These rules find the right one without the cluster's metadata.

export interface RootFacts {
  readonly name: string;
  /** The leader epoch of its last record. */
  readonly lastEpoch: number;
  readonly startOffset: number;
  readonly endOffset: number;
}

/** Whether a description proves that a root was never committed, or that its records are deleted. */
export function isRuledOut(name: string, known: PartitionDescription | undefined): boolean {
  if (known === undefined || name === known.root) return false;
  const revision = numberIn(name);
  if (revision > known.revision) return (stampIn(name) ?? known.leaderEpoch) < known.leaderEpoch;
  return known.root === '' || revision >= numberIn(known.root);
}

/**
 * A later leader builds on all that was committed, so the writer's epoch counts first. Roots from
 * below metadata.version 7 lack it. Among those, a deposed leader is at most one revision ahead,
 * and only a recovery of the quorum sets revisions back.
 */
const rankOf = ({ name, lastEpoch, startOffset, endOffset }: RootFacts): number[] => [
  stampIn(name) ?? -1,
  stampIn(name) ?? Math.floor(lastEpoch / EPOCH_GAP),
  numberIn(name),
  lastEpoch,
  endOffset,
  startOffset,
];

export function newestFirst(a: RootFacts, b: RootFacts): number {
  const ofA = rankOf(a);
  const differences = rankOf(b).map((value, at) => value - ofA[at]!);
  // A resumed restore must make the same choice.
  return (
    differences.find((each) => each !== 0) ?? Number(a.name > b.name) - Number(a.name < b.name)
  );
}
