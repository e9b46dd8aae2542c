import { mapLimited } from '../../../base/env/concurrency.ts';
import type { Archive } from '../archive.ts';
import { StaleError } from '../cluster.ts';
import type { Manifest } from '../manifest.ts';
import { writeRecords } from '../restore/carry-out.ts';
import type { FillDeps } from '../restore/fill-partition.ts';
import { logEndsOf, type Target } from '../restore/fill-partition.ts';
import { AT_A_TIME } from '../transfer.ts';
import { copiesIn, extentOf } from './copy.ts';
import { type Match, matchCopies, type WantedTopic } from './match.ts';
import type { Rest } from './prefetch.ts';
import type { StandbyWriter } from './standby-writer.ts';
import { commitSteps, prepareSteps } from './steps.ts';

export interface Advanced {
  /** With the copies as they were before they became those of the backup. */
  readonly matches: readonly Required<Match>[];
  /** Has the records that the copies still lack. */
  readonly archive: Archive;
}

/**
 * Moves a standby to a backup, after which the caller appends the rest of its records. There is no
 * way back. So all that may take long or fail comes first, while the last backup can be promoted.
 *
 * @param stage reads and checks the records that the copies lack, and returns an archive with them
 * @param isFilled the caller knows that the logs reach their extents, which saves a request for each
 */
export async function advance(
  deps: FillDeps,
  writer: StandbyWriter,
  manifest: Manifest,
  topics: readonly WantedTopic[],
  stage: (rests: readonly Rest[]) => Promise<Archive>,
  isFilled = false,
): Promise<Advanced> {
  const isPromotion = writer.state.promotion !== '';
  let snapshot = await writer.snapshot();
  const found = await matchCopies(deps, snapshot, topics);
  // The plan of a promotion has said so.
  if (!isPromotion) for (const text of refillWarnings(found)) deps.warn(text);
  const steps = prepareSteps(snapshot.image, manifest, found);
  if (steps.length > 0) {
    await writer.change({}, steps);
    snapshot = await writer.snapshot();
  }
  const prepared = copiesIn(snapshot.image).filter(({ isCurrent }) => !isCurrent);
  const byOriginal = new Map(prepared.map((copy) => [copy.originalId, copy]));
  const matches = found.map(({ wanted, copy: known, conflict }) => {
    const copy = known?.isCurrent ? known : byOriginal.get(wanted.backup.topicId);
    if (copy === undefined) throw new StaleError(`the copy of ${wanted.name} was deleted`);
    return { wanted, copy, conflict };
  });
  await fillCopies(
    deps,
    matches.filter(({ copy }) => !copy.isCurrent),
  );
  const rests = await mapLimited(matches, AT_A_TIME, async ({ wanted, copy }): Promise<Rest[]> => {
    const ends = isFilled
      ? copy.extents.map(({ end }) => end)
      : await logEndsOf(deps.cluster, copy.topic);
    return wanted.histories.map((history, at) => ({
      history,
      isWanted: ({ to }) => to > (ends[at] ?? 0),
    }));
  });
  const archive = await stage(rests.flat());
  const commit = commitSteps(snapshot.image, manifest, matches, isPromotion);
  await writer.change({ backup: manifest.id }, commit);
  await writer.snapshot();
  return { matches, archive };
}

/** Fills copies as far as later backups will continue them. */
export const fillCopies = (deps: FillDeps, matches: readonly Required<Match>[]): Promise<void> =>
  writeRecords(deps, matches.map(targetOf));

const targetOf = ({ wanted, copy }: Required<Match>): Target => ({
  ...wanted,
  topicId: copy.topic.topicId,
  limits: wanted.limits.map((limit, at) => ({
    ...limit,
    end: extentOf(wanted.histories[at]!).end,
  })),
});

export const refillWarnings = (matches: readonly Match[]): string[] =>
  matches.flatMap(({ wanted, conflict }) =>
    conflict === undefined ? [] : `topic ${wanted.name} is copied anew: ${conflict}`,
  );
