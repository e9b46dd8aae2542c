import { delay } from '../../../base/env/abortable.ts';
import type { MetadataImage } from '../../../core/metadata/image.ts';
import { factorOf } from '../../../core/metadata/partition-health.ts';
import type { Archive } from '../archive.ts';
import type { BackupDeps } from '../copies.ts';
import { leaseDeps } from '../create.ts';
import { BackupError, MismatchError } from '../errors.ts';
import type { Manifest } from '../manifest.ts';
import { ReadLeases } from '../read-leases.ts';
import { checkLevel } from '../restore/backup-metadata.ts';
import { findLosses, lossWarnings } from '../restore/lost-earlier.ts';
import type { RestoreOptions } from '../restore/options.ts';
import { selectNewest } from '../restore/selection.ts';
import { UnreadFiles } from '../restore/unread-files.ts';
import { addMetadata, skippedProducerIds } from '../restore/write-state.ts';
import { isRefusal, withoutRepeats } from '../unattended.ts';
import { advance, fillCopies } from './advance.ts';
import { extentOf } from './copy.ts';
import { KeptArchive } from './kept-archive.ts';
import { type Match, wantedTopics } from './match.ts';
import { NextBackup } from './next-backup.ts';
import { checkState, prefetch, type Rest } from './prefetch.ts';
import { checkEnforced, checkOriginal, maxAgeOf } from './rules.ts';
import { StandbyWriter } from './standby-writer.ts';

const POLL_MS = 5_000;
const NO_STANDBY = {
  revision: '',
  backup: '',
  appliedMs: 0,
  promotion: '',
  isPromoted: false,
  configs: {},
};

/** It outlasts a poll, as opening it reads all that it has. */
interface Files {
  kept?: KeptArchive | undefined;
}

export type FollowOptions = Pick<RestoreOptions, 'configs' | 'replicationFactor'>;

/**
 * Applies each newest backup, until the cluster's signal aborts or a promotion begins. Once it has
 * applied one, it retries every failure, as it may run unattended.
 */
export async function followBackups(
  given: BackupDeps,
  options: FollowOptions,
  onApplied: (manifest: Manifest) => Promise<void>,
): Promise<'stopped' | 'promoted'> {
  const deps = { ...given, warn: withoutRepeats(given) };
  const { env, signal } = deps.cluster;
  const { image } = await deps.cluster.snapshot();
  const lease = new ReadLeases(leaseDeps(deps), `follower of ${image.cluster!.clusterId}`);
  const choice = new NextBackup();
  const files: Files = {};
  let applied: Manifest | undefined;
  try {
    while (!signal?.aborted) {
      const next = await poll(deps, options, lease, choice, files, applied).catch(
        async (error: Error): Promise<'promoted' | undefined> => {
          // A promotion may fail any step of the follower that it overtakes.
          if (!signal?.aborted && (await isPromoted(deps).catch(() => false))) return 'promoted';
          if (signal?.aborted) return undefined;
          if (applied === undefined && (isRefusal(error) || error instanceof MismatchError))
            throw error;
          choice.noteFailure(error);
          deps.warn('the standby is not up to date, and the command keeps trying', error);
          return undefined;
        },
      );
      if (next === 'promoted') return await lease.keepOnly([]).then(() => next);
      if (next !== undefined && next !== applied) await onApplied(next);
      else await delay(POLL_MS, env.timers, signal).catch(() => {});
      applied = next ?? applied;
    }
    return 'stopped';
  } finally {
    await lease.stop();
  }
}

/** @param applied the last backup that this run has applied. It is returned if none is newer. */
async function poll(
  deps: BackupDeps,
  options: FollowOptions,
  lease: ReadLeases,
  choice: NextBackup,
  files: Files,
  applied: Manifest | undefined,
): Promise<Manifest | 'promoted'> {
  const { archive, cluster, warn } = deps;
  if (await isPromoted(deps)) return 'promoted';
  const ids = await archive.someIds();
  const chosen = choice.choose(ids, cluster.env.clock.monotonicMs());
  if (applied?.id === chosen && (await files.kept?.isWhole()) !== false) return applied;
  const selection = await selectNewest(archive, [chosen], {});
  const { manifest } = selection;
  const snapshot = await cluster.snapshot();
  const { image } = snapshot;
  const maxAgeMs = maxAgeOf(ids);
  const standby = image.standby ?? { ...NO_STANDBY, originalId: manifest.clusterId, maxAgeMs };
  if (standby.promotion !== '') return 'promoted';
  checkOriginal(standby, manifest);
  checkEnforced(snapshot, manifest);
  checkLevel(image, manifest);
  if (manifest.clusterId === image.cluster!.clusterId)
    throw new MismatchError('these are the backups of this cluster; connect to the second one');
  if (manifest.id < standby.backup)
    throw new BackupError(`${archive.store.location} has no backup since ${standby.backup}`);

  const first = new StandbyWriter(cluster, standby);
  if (image.standby === undefined) await first.change({});
  const kept = await KeptArchive.of(deps, first, files.kept);
  files.kept = kept;
  // Stored with the first steps that use them, so that a mistyped setting is refused with those.
  const writer = new StandbyWriter(cluster, { ...first.state, configs: options.configs ?? {} });
  // A producer that waits here makes its broker reserve ids, which outlast the promotion.
  if (standby.backup === '') await addMetadata(cluster, [skippedProducerIds(manifest)]);
  const last = ids.filter((id) => id === standby.backup);
  await lease.keepOnly([...last, manifest.id]);
  // The promotion will need these files, and cannot go back to an older backup.
  await checkState(deps, manifest, applied);
  const losses = await findLosses(last, manifest, undefined, new UnreadFiles(archive, manifest.id));
  for (const text of lossWarnings(losses.filter(({ isUsual }) => !isUsual))) warn(text);
  for (const { name } of manifest.excluded ?? [])
    warn(`the backups exclude topic ${name}, so a promotion would lack it`);

  const wanted = wantedTopics(selection, snapshot, options);
  const isFilled = applied?.id === standby.backup;
  const stage = async (rests: readonly Rest[]): Promise<Archive> => {
    if (await kept.keep(manifest, rests)) return kept;
    warn(
      'the standby is far behind, so until it has caught up, it can be promoted only with the destination',
    );
    return await prefetch(deps, rests);
  };
  try {
    const { matches, archive: cached } = await advance(
      deps,
      writer,
      manifest,
      wanted,
      stage,
      isFilled,
    );
    await fillCopies({ ...deps, archive: cached }, isFilled ? matches.filter(hasMoved) : matches);
    for (const text of replicaWarnings(image, matches)) warn(text);
  } catch (error) {
    // Any step may fail if another command has filled, opened or removed a copy. This says so.
    await writer.snapshot();
    throw error;
  }
  await writer.change({ appliedMs: manifest.timeMs, maxAgeMs });
  await lease.keepOnly([manifest.id]);
  await kept.trim(manifest);
  return manifest;
}

/** Spares a dump of all metadata while the standby is following. */
async function isPromoted({ cluster }: BackupDeps): Promise<boolean> {
  const { client, signal } = cluster;
  const { standby } = await client.admin().describeCluster(signal && { signal });
  return standby?.isPromoting ?? Boolean((await cluster.snapshot()).image.standby?.promotion);
}

const hasMoved = ({ wanted, copy: { extents } }: Required<Match>): boolean =>
  wanted.histories
    .map(extentOf)
    .some(({ start, end }, at) => start !== extents[at]?.start || end !== extents[at].end);

function* replicaWarnings(
  { brokers }: MetadataImage,
  matches: readonly Required<Match>[],
): Iterable<string> {
  for (const { wanted, copy } of matches) {
    const factor = Math.min(wanted.replicationFactor, brokers.size);
    if (factorOf(copy.topic) < factor)
      yield `topic ${wanted.name} has too few replicas on the standby; run "varve topic alter ${wanted.name} --replication-factor ${factor}" there`;
  }
}
