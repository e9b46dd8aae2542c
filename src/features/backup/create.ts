import { nameList } from '../../base/model/name-list.ts';
import { activeStandby, topicsByName } from '../../core/metadata/image.ts';
import { type Archive, timeOf } from './archive.ts';
import type { CreateDeps } from './copies.ts';
import { type BackupDeps, type BackupSpec, Copies, passOver, type Series } from './copies.ts';
import { copyCluster } from './copy-cluster.ts';
import type { Cut } from './cut.ts';
import { emptyFolderError, reportBackup } from './destination.ts';
import { BackupError, MismatchError } from './errors.ts';
import { checkFiles } from './file-check.ts';
import { IdClaim } from './id-claim.ts';
import {
  isFinishing,
  isFreeingSpace,
  isPrune,
  LapsedError,
  Lease,
  type LeaseDeps,
} from './lease.ts';
import { topicsWithGaps } from './losses.ts';
import { entriesOf, type Manifest } from './manifest.ts';
import { isOutOfSpace, pruneBackups } from './prune.ts';

const MAX_ATTEMPTS = 10;
/** A backup is catching up while each round takes less than this share of the one before. */
const CATCHING_UP = 0.9;
/** Other backups do not wait for one whose rounds take longer. */
const MAX_FINISH_MS = 5 * 60_000;
/** The clocks of the machines that make backups may differ, but not by so much. */
const MAX_SKEW_MS = 30 * 60_000;

export type { BackupDeps };

export const leaseDeps = ({ archive, cluster, warn }: BackupDeps): LeaseDeps => ({
  archive,
  warn,
  env: cluster.env,
  signal: cluster.signal,
});

/** @param isFull reuses nothing of earlier backups */
export const createBackup = (deps: CreateDeps, isFull = false): Promise<Manifest> =>
  backUp(deps, { writer: isFull ? 'full' : 'create' });

/** Makes the next backup of a continuous run. */
export const continueSeries = (deps: CreateDeps, series: Series): Promise<Manifest> =>
  backUp(deps, { writer: 'continuous', series });

async function backUp(
  deps: CreateDeps,
  how: Pick<BackupSpec, 'writer' | 'series'>,
): Promise<Manifest> {
  const { cluster, archive, warn } = deps;
  const { image, destinations } = await cluster.snapshot();
  if (activeStandby(image) !== undefined)
    throw new BackupError(
      'this cluster is a standby, so a backup would lack its topics; back up the active cluster, or promote this one first',
    );
  const { folder } = archive.store;
  // The confirmation of a continuous run covers only its start.
  const isConfirmed = deps.force && how.series?.lastId === undefined;
  const expectsBackups = !isConfirmed && folder !== undefined && destinations.includes(folder);
  const spec = { ...how, clusterId: image.cluster!.clusterId, expectsBackups };
  for (let attempt = 1; attempt <= MAX_ATTEMPTS; attempt++) {
    const manifest = await underLease(deps, spec).catch(async (error: unknown) => {
      if (error instanceof LapsedError && attempt < MAX_ATTEMPTS) return undefined;
      const hasSpace = isOutOfSpace(error) && (await removeUnfinishedBackups(deps));
      if (!hasSpace || spec.writer === 'full') throw error;
      return undefined;
    });
    if (manifest === undefined) continue;
    const expiry = await reportBackup(deps, manifest);
    if (expiry !== undefined && how.series === undefined)
      throw new BackupError(`backup ${manifest.id} is complete, but will not last: ${expiry}`);
    if (expiry !== undefined) warn(expiry);
    return manifest;
  }
  throw new BackupError(`other backups in ${archive.store.location} keep overtaking this one`);
}

/**
 * Removes what unfinished backups have copied. It may be of a topic that is deleted next, and would
 * then block all backups. Returns whether a `--full` was in the way.
 */
async function removeUnfinishedBackups(deps: CreateDeps): Promise<boolean> {
  const { archive, warn } = deps;
  if ((await archive.ids()).length === 0) return false;
  const begun = (await archive.unfinished('full')) ?? (await archive.unfinished('create'));
  const { freedBytes } = await pruneBackups(leaseDeps(deps), {
    stays: () => true,
    freesSpace: true,
  });
  if (freedBytes === 0) return false;
  const { location } = archive.store;
  warn(
    begun?.isFull
      ? `a --full does not fit into ${location}, so its files are removed; backups without --full go on`
      : `the new records do not fit into ${location}, so their files are removed; add space, or run "varve backup prune"`,
  );
  return begun?.isFull === true;
}

/** Undefined if another backup came between, so that this one must begin again. */
async function underLease(deps: CreateDeps, spec: BackupSpec): Promise<Manifest | undefined> {
  const { archive } = deps;
  const { writer, clusterId, series } = spec;
  const { manifest: base, lastId } = await newestOf(deps, spec, series?.trusted);
  if (lastId === undefined && spec.expectsBackups) throw emptyFolderError(archive);
  if ((lastId ?? '') < (series?.lastId ?? ''))
    deps.warn(
      `backup ${series?.lastId} has vanished from ${archive.store.location}, so its records are copied again; check who removes files there`,
    );
  const lease = new Lease(leaseDeps(deps), { kind: writer, clusterId, backup: base?.id });
  const finish = new Lease(leaseDeps(deps), { kind: 'finish' });
  const claim = new IdClaim(leaseDeps(deps), writer);
  await lease.take();
  try {
    const { live } = await lease.others();
    claim.begin(live);
    // Of two clusters that begin together, the one with the higher id gives way.
    const rival = live.find((each) => (each.clusterId ?? clusterId) < clusterId);
    if (rival !== undefined && base === undefined)
      throw otherCluster(archive, rival.clusterId!, clusterId);
    if (base === undefined)
      await lease.waitFor(
        'a backup of another cluster',
        (each) => (each.clusterId ?? clusterId) > clusterId,
      );
    const isInWay = series === undefined ? isPrune : isFreeingSpace;
    if (live.some(isInWay)) await lease.waitFor('a prune', isInWay);
    if (live.some(isFinishing)) await lease.waitFor('the end of another backup', isFinishing);
    // A prune that has missed the lease spares only the newest backup.
    if ((await archive.ids()).at(-1) !== lastId && writer !== 'full') return undefined;
    const copies = new Copies(deps, spec, base);
    await copies.load();
    try {
      const newest = { manifest: base, lastId };
      return await copyAndComplete(deps, spec, { lease, finish, claim }, copies, newest);
    } catch (error) {
      // Packs get new names, so each further attempt would add all these records again.
      if (!(error instanceof MismatchError)) await copies.save().catch(() => {});
      throw error;
    }
  } finally {
    await claim.release();
    await finish.release();
    await lease.release();
  }
}

interface JobLeases {
  readonly lease: Lease;
  readonly finish: Lease;
  readonly claim: IdClaim;
}

async function copyAndComplete(
  deps: CreateDeps,
  spec: BackupSpec,
  leases: JobLeases,
  copies: Copies,
  base: Newest,
): Promise<Manifest | undefined> {
  const { archive, cluster } = deps;
  const { writer, series } = spec;
  const { lease, finish, claim } = leases;
  if (series === undefined) await copies.save();
  const copied = await catchUp(deps, spec, leases, copies, base);
  if (copied === undefined) return undefined;
  const { id, cut, content, newest } = copied;
  const generation = writer === 'full' ? generationOf(newest) + 1 : generationOf(base);
  const manifest = { id, ...content, generation, ...(series && { isContinuous: true as const }) };
  cluster.signal?.throwIfAborted();
  lease.check();
  claim.check();
  await archive.complete(manifest);
  // After a pause in between, the next attempt checks the files.
  lease.check();
  const rival = (await archive.ids()).find((each) => each > (newest.lastId ?? '') && each !== id);
  if (rival !== undefined)
    deps.warn(
      `backups ${id} and ${rival} ended together, so a restore may take the older for the newer if the clocks of their machines differ; the next backup corrects that`,
    );
  await finish.release();
  if (writer === 'full') {
    // A continuous backup that is just ending may not have seen this one.
    const running = (await lease.others()).live.filter(({ kind }) => kind === 'continuous');
    await lease.waitFor('a continuous backup', ({ name }) =>
      running.some((each) => each.name === name),
    );
    if (generationOf(await newestOf(deps, spec, manifest)) < generation) return undefined;
  }
  await copies.forget();
  for (const text of doubtsOf(cut, manifest, newest, deps.excluded)) deps.warn(text);
  return manifest;
}

const nextIdMs = ({ timeMs }: Cut, { lastId }: Newest): number =>
  lastId === undefined ? timeMs : Math.max(timeMs, timeOf(lastId) + 1);

/**
 * Copies in rounds until no other backup has ended during one. That backup may show a later moment,
 * and restores and prunes take the order of the ids for that of the moments.
 */
async function catchUp(
  deps: CreateDeps,
  spec: BackupSpec,
  { finish, claim }: JobLeases,
  copies: Copies,
  base: Newest,
) {
  const { clock } = deps.cluster.env;
  const isMerged = spec.series !== undefined || base.manifest?.isContinuous === true;
  let before = base;
  let lastMs = Number.POSITIVE_INFINITY;
  for (let stalls = 0; stalls < MAX_ATTEMPTS;) {
    const beganMs = clock.monotonicMs();
    const copied = await copyCluster(deps, copies, isMerged);
    if (copied.content.clusterId !== spec.clusterId)
      throw otherCluster(deps.archive, spec.clusterId, copied.content.clusterId);
    // A continuous backup saves these requests while it is alone in the destination.
    if (spec.series === undefined || before !== base) {
      if (deps.transfer.doneBytes > 0) await copies.save();
      const { topics } = copied.content;
      // With a listing of a long history in each round, no backup would ever catch up.
      if (!deps.archive.isLong(entriesOf(topics))) await checkFiles(deps.archive, topics);
    }
    const id = await claim.take(nextIdMs(copied.cut, before));
    const newest = await newestOf(deps, spec, before.manifest, before.lastId);
    // A backup on an older base would bring back the files that a --full has just replaced.
    if (spec.writer !== 'full' && generationOf(base) < generationOf(newest)) return undefined;
    if (newest.lastId === before.lastId) return { ...copied, id, newest };
    await claim.release();
    const tookMs = clock.monotonicMs() - beganMs;
    if (tookMs >= CATCHING_UP * lastMs) {
      if (tookMs > MAX_FINISH_MS)
        throw new BackupError(
          `this backup is too slow to catch up with the others in ${deps.archive.store.location}; run it again at a higher rate, or stop the others meanwhile`,
        );
      if (++stalls === 1) await finish.take();
    }
    before = newest;
    lastMs = tookMs;
  }
  return undefined;
}

function* doubtsOf(
  cut: Cut,
  manifest: Manifest,
  before: Newest,
  excluded: readonly string[] = [],
): Iterable<string> {
  for (const name of excluded)
    if (!manifest.excluded?.some((each) => each.name === name))
      yield `--exclude ${name} has no effect, as the cluster has no topic of that name`;
  if (cut.whyLoose !== undefined)
    yield `this backup may have a record without an earlier one of another partition, as the brokers could not fix one moment: ${cut.whyLoose}`;
  for (const { name, restore } of topicsByName(cut.image))
    if (restore?.isRunning) yield `topic ${name} is left out, as it is being restored`;
  const gaps = topicsWithGaps(before.manifest, manifest);
  if (gaps.length > 0)
    yield `records of ${nameList(gaps)} were deleted before a backup had them; back up more often, or keep them longer`;
  if (timeOf(manifest.id) - cut.timeMs > MAX_SKEW_MS)
    yield 'the id of an earlier backup lies in the future, which misleads --until and --keep-for; correct the clock of this machine, or begin a new destination if it is right';
}

interface Newest {
  /** The newest that is not damaged. */
  readonly manifest: Manifest | undefined;
  readonly lastId: string | undefined;
}

const generationOf = ({ manifest }: Newest): number => manifest?.generation ?? 0;

/** @param known is the response while `knownId` is the last id */
async function newestOf(
  deps: CreateDeps,
  { clusterId }: BackupSpec,
  known: Manifest | undefined,
  knownId = known?.id,
): Promise<Newest> {
  const { archive } = deps;
  const ids = await archive.ids();
  const lastId = ids.at(-1);
  let manifest = lastId === knownId ? known : undefined;
  for (const id of lastId === knownId ? [] : ids.toReversed())
    manifest ??= await archive.manifest(id).catch(passOver(deps));
  // The backups of a new, empty cluster would push out those that can fill it.
  if (manifest !== undefined && manifest.clusterId !== clusterId)
    throw otherCluster(archive, manifest.clusterId, clusterId);
  return { manifest, lastId };
}

const otherCluster = ({ store }: Archive, owner: string, clusterId: string): Error =>
  new MismatchError(
    `${store.location} has backups of cluster ${owner}, and this is cluster ${clusterId}; give each cluster a destination of its own`,
  );
