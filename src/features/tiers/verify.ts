import { DamageError } from '../../base/object-store/store.ts';
import type {
  DamagedObject,
  VerifyTierRequest,
  VerifyTierResponse,
} from '../../base/rpc/generated/varve/v1/admin.ts';
import type { TierPointer } from '../../core/metadata/tiers.ts';
import { type ChunkEntry, indexAt } from './format/manifest.ts';
import type { PartitionObjects } from './partition-objects.ts';

const CHUNKS_AT_A_TIME = 4;

/**
 * Checks the objects of a manifest, until they end or the time is up.
 *
 * @param objects without a cache
 * @throws StoreError if the bucket does not answer
 */
export async function verifyObjects(
  objects: PartitionObjects,
  pointer: TierPointer,
  { fromOffset, quick }: Pick<VerifyTierRequest, 'fromOffset' | 'quick'>,
  claimKeyIds: readonly string[],
  hasTime: () => boolean,
): Promise<VerifyTierResponse> {
  const damaged: DamagedObject[] = [];
  let bytes = 0;
  const { keyIds } = objects.bucket;
  const needed = new Set([...keyIds.slice(0, 1), ...claimKeyIds]);
  const found = () => ({ bytes, damaged, keyIds, neededKeyIds: [...needed] });
  async function ifWhole<T>(
    { name, baseOffset, endOffset }: Pick<ChunkEntry, 'name' | 'baseOffset' | 'endOffset'>,
    read: T | Promise<T>,
  ): Promise<T | undefined> {
    try {
      const content = await read;
      const keyId = name && (await objects.bucket.keyIdOf(objects.folder + name));
      if (keyId) needed.add(keyId);
      return content;
    } catch (error) {
      if (!(error instanceof DamageError)) throw error;
      damaged.push({ name: error.file, problem: error.problem, fromOffset: baseOffset, endOffset });
      return undefined;
    }
  }
  async function check(chunk: ChunkEntry): Promise<void> {
    const blocks = await objects.index(chunk);
    if (!quick) await Promise.all([objects.batches(chunk, blocks), objects.keyHashes(chunk)]);
    bytes += chunk.bytes;
  }
  const { pages = [] } =
    (await ifWhole(
      { ...pointer, name: pointer.root, baseOffset: pointer.startOffset },
      objects.rootOf(pointer),
    )) ?? {};
  for (const page of pages.slice(indexAt(pages, fromOffset))) {
    const chunks = (await ifWhole(page, objects.page(page))) ?? [];
    let at = indexAt(chunks, fromOffset);
    do {
      const some = chunks.slice(at, at + CHUNKS_AT_A_TIME);
      await Promise.all(some.map((chunk) => ifWhole(chunk, check(chunk))));
      if (!hasTime()) return { nextOffset: (some.at(-1) ?? page).endOffset, ...found() };
      at += CHUNKS_AT_A_TIME;
    } while (at < chunks.length);
  }
  return found();
}
