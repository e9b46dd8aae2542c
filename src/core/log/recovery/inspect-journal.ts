import { type File, FileError, type FileSystem } from '../../../base/env/ports.ts';
import { StorageError } from '../disk/disk-health.ts';
import { parseFolder, parseTopicId, TOPIC_ID_FILE } from '../format/file-names.ts';
import type { JournalWrite } from '../format/journal-format.ts';
import { readIfThere } from '../segment/index-files.ts';
import { readCheckpoints } from '../write/checkpoint-file.ts';
import { type FoundJournal, readJournal } from './journal-replay.ts';

/** A running node may replace a part between the reads of its checkpoints and of that part. */
const ATTEMPTS = 3;

/** Reads the journal of a data directory for a tool. Returns the reason if that is not possible. */
export async function inspectJournal(
  files: FileSystem,
  directory: string,
): Promise<FoundJournal | string> {
  const read = async (): Promise<FoundJournal> =>
    await readJournal(files, directory, (await readCheckpoints(files, directory)).journal);
  for (let attempt = 1; ; attempt++) {
    try {
      const first = await read();
      if (first.torn === null) return first;
      // A frame looks torn while a running node writes it. Only a tear that stays in place is one.
      const second = await read();
      return second.torn?.where === first.torn.where ? second : { ...second, torn: null };
    } catch (error) {
      if (!(error instanceof StorageError || error instanceof FileError)) throw error;
      if (attempt === ATTEMPTS) return error.message;
    }
  }
}

/** The writes that the next start would replay into a folder. */
export async function writesOfFolder(
  files: FileSystem,
  journal: FoundJournal,
  folder: { readonly path: string; readonly name: string },
): Promise<readonly JournalWrite[]> {
  const parsed = parseFolder(folder.name);
  if (journal.parts.length === 0 || parsed?.kind !== 'partition') return [];
  const content = await readIfThere(files, `${folder.path}/${TOPIC_ID_FILE}`);
  const topicId = parseTopicId(new TextDecoder().decode(content));
  const { partition } = parsed.topicPartition;
  return topicId === undefined ? [] : journal.writesOf({ topicId, partition });
}

/**
 * A segment as it would be after a replay.
 *
 * @param writes those of this segment, as they were read from the journal: in order, and with one
 *   chunk each
 */
export function replayed(file: File, writes: readonly JournalWrite[]): Pick<File, 'size' | 'read'> {
  const last = writes.at(-1);
  if (last === undefined) return file;
  const journaledEnd = last.position + last.bytes;
  return {
    size: async () => Math.max(await file.size(), journaledEnd),
    async read(from, length): Promise<Uint8Array> {
      const own = await file.read(from, length);
      const bytes = new Uint8Array(Math.max(own.length, Math.min(length, journaledEnd - from)));
      bytes.set(own);
      for (const { position, chunks, bytes: size } of writes) {
        const start = Math.max(position, from);
        const end = Math.min(position + size, from + bytes.length);
        if (start < end)
          bytes.set(chunks[0]!.subarray(start - position, end - position), start - from);
      }
      return bytes;
    },
  };
}
