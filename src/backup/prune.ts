import { delay } from '../env/abortable.ts';
import { forEachLimited } from '../env/concurrency.ts';
import { DamageError, type StoredObject } from '../object-store/store.ts';
import { type Archive, checkSizes, manifestName, unfinishedName } from './archive.ts';
import { BackupError } from './errors.ts';
import { type Claim, FREEING_SPACE, isPrune, Lease, type LeaseDeps, type Leases } from './lease.ts';
import { Coverage, type TopicLoss } from './losses.ts';
import { chunkName, filesOf, type Manifest, PACKS, WRITERS } from './manifest.ts';
import type { Rule } from './prune-rules.ts';
import { AT_A_TIME } from './transfer.ts';

/** A younger file that no manifest names may belong to a backup that is running. */
const STRAY_MS = 24 * 3_600_000;
/** A prune removes nothing that a backup cannot have written. */
const OWN_FILE =
  /^(data\/([\w-]{22}\/\d+\/\d+-\d+-[\da-f]{8}|packs\/[\w-]{22})\.log((\.age)?\.[\w-]{22}\.tmp)?|backups\/[\w.-]+\.json(\.age)?\.[\w-]{22}\.tmp)$/;

export interface PruneOptions {
  readonly stays: Rule;
  readonly isDryRun?: boolean;
  /** Removes at once what unfinished backups have copied, unless they are running. */
  readonly freesSpace?: boolean;
}

export interface Pruned {
  readonly removed: readonly string[];
  readonly kept: readonly string[];
  readonly freedBytes: number;
  /** The records that only the removed backups have. */
  readonly lost: readonly TopicLoss[];
  /** The leases for whose sake backups or files stay. */
  readonly heldBy: readonly string[];
}

/** Removes old backups, and the files that no other needs. */
export async function pruneBackups(deps: LeaseDeps, options: PruneOptions): Promise<Pruned> {
  const { archive } = deps;
  // A backup whose lease comes too late to be seen builds on this one, or on a newer one.
  const newest = (await archive.someIds()).at(-1)!;
  const claim: Claim = options.freesSpace ? FREEING_SPACE : { kind: 'prune' };
  const lease = options.isDryRun ? new Lease(deps, claim) : await soleLease(deps, claim);
  try {
    const leases = await lease.others();
    const { lists, files, ...pruned } = await plan(archive, leases, newest, options);
    if (options.isDryRun) return pruned;
    const remove = async (name: string): Promise<void> => {
      deps.signal?.throwIfAborted();
      lease.check();
      await archive.store.remove(name);
    };
    // The manifests go first, so that an interruption leaves no backup without its files.
    for (const name of [...leases.expired, ...lists]) await remove(name);
    await forEachLimited(files, 4 * AT_A_TIME, ({ name }) => remove(name));
    return pruned;
  } finally {
    await lease.release();
  }
}

/** Only one prune may run: with two, each might rely on a backup that the other removes. */
async function soleLease(deps: LeaseDeps, claim: Claim): Promise<Lease> {
  const { env, signal, warn } = deps;
  for (let attempt = 1; ; attempt++) {
    const lease = new Lease(deps, claim);
    await lease.take().catch((error: Error) => {
      if (!isOutOfSpace(error)) throw error;
      warn(`there is no space for a lease, so start no restore during this prune`);
    });
    let isAlone = false;
    try {
      isAlone = !(await lease.others()).live.some(isPrune);
    } finally {
      if (!isAlone) await lease.release();
    }
    if (isAlone) return lease;
    if (attempt === 5) warn('the command waits for another prune, or for the end of its lease');
    await delay(1_000 + (env.random.uint32() % 2_000), env.timers, signal);
  }
}

/** Whether the error says that a disk is full, or that a bucket has reached its quota. */
export function isOutOfSpace(error: unknown): boolean {
  const { code = '', message = '' } = error as { code?: string; message?: string };
  return ['ENOSPC', 'EDQUOT'].includes(code) || /QuotaExceeded|StorageFull/.test(message);
}

/** The names of files. One that is in both sets stays. */
interface Uses {
  readonly needed: Set<string>;
  readonly released: Set<string>;
}

async function plan(archive: Archive, leases: Leases, newest: string, options: PruneOptions) {
  const uses: Uses = { needed: new Set(), released: new Set() };
  const heldBy = new Set<string>();
  const holds = (isHolder: (lease: Leases['live'][number]) => boolean): boolean => {
    const holders = leases.live.filter(isHolder);
    for (const { name } of holders) heldBy.add(name);
    return holders.length > 0;
  };
  const lists = await archive.files('backups/');
  // These come first: a backup that ends meanwhile is then among them or among the manifests.
  const givenUp = [];
  for (const writer of WRITERS) {
    const name = unfinishedName(writer);
    const unfinished = await archive.unfinished(writer).catch(orDamage);
    if (unfinished === undefined || unfinished instanceof DamageError) continue;
    const isOld = (lists.get(name)?.modifiedMs ?? leases.nowMs) < leases.nowMs - STRAY_MS;
    const isStale =
      options.freesSpace || (unfinished.isFull ? isOld : (unfinished.base ?? newest) < newest);
    const stays = !isStale || holds(({ kind }) => kind === writer);
    if (!stays) givenUp.push(name);
    for (const [folder, { chunks }] of Object.entries(unfinished.copies))
      for (const chunk of chunks) uses[stays ? 'needed' : 'released'].add(chunkName(folder, chunk));
  }
  const { removed, kept, lost } = await sortBackups(
    archive,
    uses,
    (each) => options.stays(each) || each.id >= newest || holds((claim) => needs(claim, each.id)),
  );
  const stored = await archive.files('data/');
  if (removed.length > 0) checkNewest(await archive.manifest(kept.at(-1)!), stored);
  // Continuous backups share one list, which may lack the packs of one that is running. Those are
  // younger than its base.
  const mayOwn = ({ kind, backup = '' }: Claim, packMs: number): boolean =>
    kind === 'continuous' &&
    packMs > (lists.get(manifestName(backup))?.modifiedMs ?? Number.NEGATIVE_INFINITY) - STRAY_MS;
  const files = [...stored.values(), ...lists.values()].filter(({ name, modifiedMs }) => {
    const isPack = name.startsWith(PACKS);
    const isChunk = !isPack && name.startsWith('data/');
    const isInWay = options.freesSpace && (isChunk || isPack);
    const isOld = isInWay || modifiedMs < leases.nowMs - STRAY_MS;
    if (uses.needed.has(name)) return false;
    if (!uses.released.has(name) && !(isOld && OWN_FILE.test(name))) return false;
    if (isPack) return uses.released.has(name) || !holds((claim) => mayOwn(claim, modifiedMs));
    // A running `create` or `full` backup may write the same records again, under the same name.
    return !(isChunk && holds(({ kind }) => kind === 'create' || kind === 'full'));
  });
  return {
    removed,
    kept,
    lost,
    freedBytes: files.reduce((sum, { bytes }) => sum + bytes, 0),
    heldBy: [...heldBy],
    lists: [...removed.map(manifestName), ...givenUp],
    files,
  };
}

/**
 * A continuous backup also needs those that have overtaken it. They may have built on its packs,
 * which would go with them.
 */
const needs = ({ kind, backup = '' }: Claim, id: string): boolean =>
  kind === 'read' || backup === id || (kind === 'continuous' && backup < id);

/** Reads each manifest once, and has three of them in memory. */
async function sortBackups(archive: Archive, uses: Uses, stays: Rule) {
  const ids = (await archive.someIds()).toReversed();
  const read = (id: string | undefined) =>
    id === undefined ? undefined : archive.manifest(id).catch(orDamage);
  const whole = (found?: Manifest | DamageError) =>
    found instanceof DamageError ? undefined : found;
  const removed: string[] = [];
  const kept: string[] = [];
  const [before, after] = [new Coverage(), new Coverage()];
  let newer: Manifest | undefined;
  let next = await read(ids[0]);
  for (const [at, id] of ids.entries()) {
    const found = next;
    next = await read(ids[at + 1]);
    const manifest = whole(found);
    const isKept = stays({ id, manifest, older: whole(next), newer });
    if (isKept && found instanceof DamageError)
      throw new BackupError(
        `${found.message}, so nobody knows which files it needs; remove it, and prune again`,
      );
    if (isKept) newer = manifest;
    before.add(manifest);
    if (isKept) after.add(manifest);
    (isKept ? kept : removed).unshift(id);
    for (const { name } of filesOf(manifest?.topics ?? []).values())
      uses[isKept ? 'needed' : 'released'].add(name);
  }
  return { removed, kept, lost: before.beyond(after) };
}

function orDamage(error: unknown): DamageError {
  if (error instanceof DamageError) return error;
  throw error;
}

/** An older backup may be the last whole one. */
function checkNewest({ topics }: Manifest, stored: ReadonlyMap<string, StoredObject>): void {
  try {
    checkSizes(filesOf(topics), stored);
  } catch (error) {
    throw new BackupError(
      `${orDamage(error).message}, so the newest backup is not whole, and nothing is removed; run "varve backup create" first`,
    );
  }
}
