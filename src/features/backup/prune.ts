import { delay } from '../../base/env/abortable.ts';
import { forEachLimited } from '../../base/env/concurrency.ts';
import { DamageError, orDamage } from '../../base/object-store/store.ts';
import { type Archive, manifestName, unfinishedName } from './archive.ts';
import { BackupError } from './errors.ts';
import type { BadFile } from './file-walk.ts';
import { type Claim, FREEING_SPACE, isPrune, Lease, type LeaseDeps, type Leases } from './lease.ts';
import type { TopicLoss } from './losses.ts';
import { entriesIn, entriesOf, PACKS, PAGE_SUFFIX, WRITERS } from './manifest.ts';
import type { Rule } from './prune-rules.ts';
import { type Survey, sortBackups, surveyFiles, Uses } from './prune-survey.ts';
import { AT_A_TIME } from './transfer.ts';

/** A younger file that no manifest names may belong to a backup that is running. */
const STRAY_MS = 24 * 3_600_000;
/** A prune removes nothing that a backup cannot have written. */
const OWN_FILE =
  /^(data\/([\w-]{22}\/\d+\/(\d+-\d+-[\da-f]{8}\.log|[\w-]{22}\.page)|packs\/[\w-]{22}\.log)((\.age)?\.[\w-]{22}\.tmp)?|backups\/[\w.-]+\.json(\.age)?\.[\w-]{22}\.tmp)$/;

export interface PruneOptions {
  readonly stays: Rule;
  readonly isDryRun?: boolean;
  /** Removes at once what unfinished backups have copied, unless they are running. */
  readonly freesSpace?: boolean;
  /** Gets the first file of each partition of the newest backup that no later one can reuse. */
  readonly onBadFile?: (file: BadFile) => void;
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
  return (await tryPrune(deps, options)) ?? (await pruneBackups(deps, options));
}

async function tryPrune(deps: LeaseDeps, options: PruneOptions): Promise<Pruned | undefined> {
  const { archive } = deps;
  const survey = await surveyFiles(deps, options.stays, options.onBadFile);
  const claim: Claim = options.freesSpace ? FREEING_SPACE : { kind: 'prune' };
  const lease = options.isDryRun ? new Lease(deps, claim) : await soleLease(deps, claim);
  try {
    const leases = await lease.others();
    // Another prune has come between, and has removed the backup that was checked.
    if (!(await archive.ids()).includes(survey.newest)) return undefined;
    const { lists, files, ...pruned } = await plan(archive, leases, survey, options);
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

async function plan(archive: Archive, leases: Leases, survey: Survey, options: PruneOptions) {
  const { newest, candidates, damage } = survey;
  const uses = new Uses(archive, survey);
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
    const unfinished = await orDamage(archive.unfinished(writer));
    if (unfinished === undefined || unfinished instanceof DamageError) continue;
    const isOld = (lists.get(name)?.modifiedMs ?? leases.nowMs) < leases.nowMs - STRAY_MS;
    const isStale =
      options.freesSpace || (unfinished.isFull ? isOld : (unfinished.base ?? newest) < newest);
    const stays = !isStale || holds(({ kind }) => kind === writer);
    if (!stays) givenUp.push(name);
    await uses.add(entriesIn(Object.entries(unfinished.copies)), stays);
  }
  const { removed, kept, lost } = await sortBackups(
    archive,
    (each) =>
      options.stays(each) ||
      survey.kept.has(each.id) ||
      each.id >= newest ||
      holds((claim) => needs(claim, each.id)),
    async (found, isKept) => {
      if (found instanceof DamageError) {
        if (!isKept) return;
        throw new BackupError(
          `${found.message}, so nobody knows which files it needs; remove it, and prune again`,
        );
      }
      const page = await uses.add(entriesOf(found.topics), isKept);
      if (page !== undefined)
        throw new BackupError(
          `${page.name} ${page.problem}, so nobody knows which files backup ${found.id} needs, and nothing is removed; run "varve backup create", then prune that backup`,
        );
    },
  );
  // An older backup may be the last whole one.
  if (removed.length > 0 && damage !== undefined)
    throw new BackupError(
      `${damage.name} ${damage.problem}, so the newest backup is not whole, and nothing is removed; run "varve backup create" first`,
    );
  // Continuous backups share one list, which may lack the packs of one that is running. Those are
  // younger than its base.
  const mayOwn = ({ kind, backup = '' }: Claim, packMs: number): boolean =>
    kind === 'continuous' &&
    packMs > (lists.get(manifestName(backup))?.modifiedMs ?? Number.NEGATIVE_INFINITY) - STRAY_MS;
  const files = [...candidates.values(), ...lists.values()].filter(({ name, modifiedMs }) => {
    const isPack = name.startsWith(PACKS);
    const isChunk = !isPack && name.startsWith('data/');
    const isInWay = options.freesSpace && (isChunk || isPack);
    const isOld = isInWay || modifiedMs < leases.nowMs - STRAY_MS;
    if (!uses.released.has(name) && !(isOld && OWN_FILE.test(name))) return false;
    const isOfSeries = isPack || name.endsWith(PAGE_SUFFIX);
    if (isOfSeries && !uses.released.has(name) && holds((claim) => mayOwn(claim, modifiedMs)))
      return false;
    // A running `create` or `full` backup may write the same records again, under the same name.
    // Its newest pages are in no list yet.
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
