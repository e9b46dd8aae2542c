import { DamageError, orDamage, type StoredObject } from '../../base/object-store/store.ts';
import { type Archive, problemOf } from './archive.ts';
import { firstBadFiles, reuseProblemOf } from './file-check.ts';
import { FileTable } from './file-table.ts';
import { type BadFile, type NamedFile, walkFiles } from './file-walk.ts';
import type { LeaseDeps } from './lease.ts';
import { Coverage, type TopicLoss } from './losses.ts';
import { type EntryLists, entriesOf, type Manifest } from './manifest.ts';
import type { Rule } from './prune-rules.ts';

/** The slow part of a prune. It runs without a lease, so that no backup or restore waits for it. */
export interface Survey {
  /** A backup whose lease comes too late to be seen builds on this one, or on a newer one. */
  readonly newest: string;
  /** Set if that backup is not whole. */
  readonly damage: BadFile | undefined;
  /** The backups that the rule keeps. Leases may keep more. */
  readonly kept: ReadonlySet<string>;
  /** The ids of their pages. */
  readonly walked: Set<string>;
  /** The data files that those do not need, by name. A prune removes no other. */
  readonly candidates: Map<string, StoredObject>;
}

export async function surveyFiles(
  { archive, signal }: LeaseDeps,
  stays: Rule,
  onBadFile: ((file: BadFile) => void) | undefined,
): Promise<Survey> {
  const newest = (await archive.someIds()).at(-1)!;
  const needed = new FileTable();
  const walked = new Set<string>();
  const visit = (files: readonly NamedFile[]): void => {
    signal?.throwIfAborted();
    for (const { name } of files) needed.set(name);
  };
  let lists: EntryLists = [];
  const { kept } = await sortBackups(
    archive,
    (each) => stays(each) || each.id >= newest,
    async (found, isKept) => {
      // Another prune may be removing it. Real damage shows again under the lease.
      if (!isKept || found instanceof DamageError) return;
      if (found.id === newest) lists = entriesOf(found.topics);
      await walkFiles(archive, entriesOf(found.topics), { visit, walked });
    },
  );
  const candidates = new Map<string, StoredObject>();
  let hasTemporary = false;
  for await (const object of archive.store.list('data/')) {
    signal?.throwIfAborted();
    hasTemporary ||= object.isTemporary === true;
    (needed.has(object.name) ? needed : candidates).set(object.name, object);
  }
  const check = (judge: typeof reuseProblemOf) =>
    firstBadFiles(archive, lists, ({ name, entry }) => {
      signal?.throwIfAborted();
      return judge(needed.get(name), entry);
    });
  const bad = await check(problemOf);
  if (onBadFile !== undefined)
    for (const file of hasTemporary ? await check(reuseProblemOf) : bad) onBadFile(file);
  return { newest, damage: bad[0], kept: new Set(kept), walked, candidates };
}

/** Narrows the candidates of a survey. It reads only the pages that the survey has not. */
export class Uses {
  /** The candidates that a removed backup has named. */
  readonly released: Set<string> = new Set();
  readonly #archive: Archive;
  readonly #survey: Survey;
  readonly #releasedPages: Set<string>;

  constructor(archive: Archive, survey: Survey) {
    this.#archive = archive;
    this.#survey = survey;
    this.#releasedPages = new Set(survey.walked);
  }

  /** Returns a damaged page, if these files stay and have one. */
  async add(lists: EntryLists, stays: boolean): Promise<BadFile | undefined> {
    const { candidates, walked } = this.#survey;
    const [damage] = await walkFiles(this.#archive, lists, {
      walked: stays ? walked : this.#releasedPages,
      visit: (files) => {
        for (const { name } of files)
          if (stays) candidates.delete(name);
          else if (candidates.has(name)) this.released.add(candidates.get(name)!.name);
      },
    });
    return stays ? damage : undefined;
  }
}

/** Reads each manifest once, and has three of them in memory. */
export async function sortBackups(
  archive: Archive,
  stays: Rule,
  visit: (found: Manifest | DamageError, isKept: boolean) => Promise<void>,
): Promise<{ removed: string[]; kept: string[]; lost: TopicLoss[] }> {
  const ids = (await archive.someIds()).toReversed();
  const read = (id: string | undefined) =>
    id === undefined ? undefined : orDamage(archive.manifest(id));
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
    if (isKept) newer = manifest;
    before.add(manifest);
    if (isKept) after.add(manifest);
    (isKept ? kept : removed).unshift(id);
    await visit(found!, isKept);
  }
  return { removed, kept, lost: before.beyond(after) };
}
