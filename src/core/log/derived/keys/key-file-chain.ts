import { CorruptError } from '../../../../base/codec/reader.ts';
import { FileError } from '../../../../base/env/ports.ts';
import { offset } from '../../../../base/model/ids.ts';
import type { DerivedContext, LiveLog } from '../derived-state.ts';
import { KeyFile } from './key-file.ts';
import { isKeyFileName, type KeyFileRange, keyFileName, offsetsIn } from './key-file-format.ts';

/**
 * Opens the key files that cover a log from its start without a gap, and removes all others. This
 * one recovery serves a restart, a truncation and a damaged file.
 *
 * @param damaged the paths of files that must not be used
 */
export async function loadChain(
  context: DerivedContext,
  log: LiveLog,
  damaged: ReadonlySet<string>,
): Promise<KeyFile[]> {
  const { files, folder } = context;
  // A log gets its folder with its first record.
  if ((await files.stat(folder)) === undefined) return [];
  // Of the files that begin at one offset, the longest comes first.
  const names = (await files.list(folder))
    .filter(isKeyFileName)
    .sort((a, b) => offsetsIn(a).from - offsetsIn(b).from || (a < b ? 1 : -1));
  const chain: KeyFile[] = [];
  try {
    for (const name of names) {
      const path = `${folder}/${name}`;
      const { from, to } = offsetsIn(name);
      const last = chain.at(-1)?.footer;
      const isNext =
        last === undefined
          ? from <= log.logStartOffset && to > log.logStartOffset
          : from === last.endOffset;
      const file = isNext && !damaged.has(path) ? await openIfSound(context, path) : undefined;
      if (
        file !== undefined &&
        keyFileName(file.footer) === name &&
        fits(file.footer, chain[0]?.footer, context, log)
      ) {
        chain.push(file);
        continue;
      }
      await file?.close();
      await files.removeFile(path);
    }
    if (log.config.keyIndex !== 'table' || !lacksTombstones(chain, log)) return chain;
    for (const file of chain.toReversed()) await files.removeFile(file.path);
  } catch (error) {
    await closeAll(chain);
    throw error;
  }
  await closeAll(chain);
  return [];
}

/** The longest file that has evicted records and reaches beyond the end of the log. */
export async function lastSeededFile(
  context: DerivedContext,
  log: LiveLog,
): Promise<KeyFileRange | undefined> {
  const { files, folder } = context;
  const [name] = (await files.list(folder))
    .filter(isKeyFileName)
    .filter((each) => offsetsIn(each).from < log.localStartOffset)
    .sort((a, b) => offsetsIn(b).to - offsetsIn(a).to);
  if (name === undefined || offsetsIn(name).to <= log.logEndOffset) return undefined;
  const file = await openIfSound(context, `${folder}/${name}`);
  await file?.close();
  return file?.footer;
}

export async function removeKeyFiles({ files, folder }: DerivedContext): Promise<void> {
  if ((await files.stat(folder)) === undefined) return;
  for (const name of (await files.list(folder)).filter(isKeyFileName))
    await files.removeFile(`${folder}/${name}`);
}

export async function closeAll(files: readonly KeyFile[]): Promise<void> {
  for (const file of files) await file.close();
}

async function openIfSound(
  { files, reporter }: DerivedContext,
  path: string,
): Promise<KeyFile | undefined> {
  try {
    return await KeyFile.open(files, path);
  } catch (error) {
    if (!(error instanceof CorruptError || error instanceof FileError)) throw error;
    reporter.rebuilt('keys', path, error.message);
    return undefined;
  }
}

function fits(
  range: KeyFileRange,
  first: KeyFileRange | undefined,
  { topicId }: DerivedContext,
  log: LiveLog,
): boolean {
  const { seed } = first ?? range;
  return (
    range.topicId === topicId &&
    range.seed.every((word, at) => word === seed[at]) &&
    range.endOffset <= log.logEndOffset &&
    log.leaderEpochs.epochAt(offset(range.endOffset - 1)) === range.lastEpoch
  );
}

/**
 * Compaction may have dropped a tombstone behind the files. Its key would keep the version that
 * they have.
 */
const lacksTombstones = (chain: readonly KeyFile[], { tombstonesFrom }: LiveLog): boolean =>
  (chain.at(-1)?.footer.endOffset ?? tombstonesFrom) < tombstonesFrom;
