import { forEachLimited, mapLimited } from '../../../base/env/concurrency.ts';
import { DamageError, orDamage } from '../../../base/object-store/store.ts';
import { type Entry, emptyRoot, endOf, type Root } from '../../tiers/format/manifest.ts';
import type { PartitionDescription } from '../../tiers/format/topic-description.ts';
import type { PartitionObjects } from '../../tiers/partition-objects.ts';
import { isRuledOut, newestFirst, type RootFacts } from './root-rules.ts';

const READS_AT_A_TIME = 8;

export interface FoundRoot {
  /** Empty if the bucket has no records of the partition. */
  readonly name: string;
  readonly root: Root;
  /** Why a newer root could not be used. */
  readonly damage?: DamageError | undefined;
}

/**
 * Finds the newest root of a partition whose objects are all there. It holds one page at a time.
 *
 * @param listed the names of the partition's roots
 * @param skipsLost takes the newest root that can be read, whatever it lacks
 * @throws DamageError if the partition has roots, and none will do
 */
export async function findRoot(
  objects: PartitionObjects,
  listed: readonly string[],
  known: PartitionDescription | undefined,
  skipsLost = false,
): Promise<FoundRoot> {
  const names = [...new Set([...listed, known?.root ?? ''])].filter(
    (name) => name !== '' && !isRuledOut(name, known),
  );
  const check = new CompletenessCheck(objects);
  let startOffset = known?.startOffset ?? 0;
  let damage: DamageError | undefined;
  for (const candidate of (await readFacts(objects, names)).sort(newestFirst)) {
    const { name } = candidate;
    // An older root must not bring back what a newer one has deleted.
    startOffset = Math.max(startOffset, candidate.startOffset);
    const root = await orDamage(skipsLost ? objects.root(name) : check.run(name));
    if (root instanceof DamageError) damage ??= root;
    else if (startOffset < endOf(root)) return { name, root: { ...root, startOffset }, damage };
  }
  if (damage !== undefined && !skipsLost) throw damage;
  return { name: '', root: emptyRoot(startOffset), damage };
}

/** An unreadable root ranks as high as its name allows, so that its loss is reported. */
async function readFacts(
  objects: PartitionObjects,
  names: readonly string[],
): Promise<RootFacts[]> {
  const read = await mapLimited(names, READS_AT_A_TIME, async (name) => {
    const root = await orDamage(objects.root(name));
    if (root instanceof DamageError) return undefined;
    const lastEpoch: number = root.epochs.at(-1)?.epoch ?? 0;
    return { lastEpoch, startOffset: root.startOffset, endOffset: endOf(root) };
  });
  const lastEpoch = read.reduce((max, each) => Math.max(max, each?.lastEpoch ?? 0), 0);
  const unknown = { lastEpoch, startOffset: 0, endOffset: Number.MAX_SAFE_INTEGER };
  return names.map((name, at) => ({ name, ...(read[at] ?? unknown) }));
}

/** Reads the index of each chunk. Roots share most of their objects, so it remembers results. */
class CompletenessCheck {
  readonly #objects: PartitionObjects;
  readonly #wholePages = new Set<string>();
  /** By path. */
  readonly #lost = new Map<string, DamageError>();

  constructor(objects: PartitionObjects) {
    this.#objects = objects;
  }

  /** @throws DamageError */
  async run(name: string): Promise<Root> {
    try {
      const root = await this.#objects.root(name);
      for (const page of root.pages) if (!this.#wholePages.has(page.name)) await this.#check(page);
      return root;
    } catch (error) {
      if (error instanceof DamageError) this.#lost.set(error.file, error);
      throw error;
    }
  }

  async #check(page: Entry): Promise<void> {
    const objects = this.#objects;
    const chunks = await objects.page(page);
    for (const { name } of chunks) {
      const damage = this.#lost.get(objects.folder + name);
      if (damage !== undefined) throw damage;
    }
    await forEachLimited(
      chunks,
      READS_AT_A_TIME,
      async (chunk) => void (await objects.index(chunk)),
    );
    this.#wholePages.add(page.name);
  }
}
