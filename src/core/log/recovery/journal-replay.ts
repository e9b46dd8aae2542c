import { CorruptError } from '../../../base/codec/reader.ts';
import type { FileSystem } from '../../../base/env/ports.ts';
import { replaceOrRepair } from '../../../base/model/damage-advice.ts';
import { type Offset, offset } from '../../../base/model/ids.ts';
import { splitBatches } from '../../records/validate-batch.ts';
import { LogCorruptError, StorageError } from '../disk/disk-health.ts';
import { type LogCheckpoint, localStartOf, NO_INDEX } from '../format/checkpoints.ts';
import {
  journalFile,
  offsetFile,
  offsetsOf,
  parseJournalFile,
  TRUNCATED_TAILS_FILE,
} from '../format/file-names.ts';
import {
  chainOfHeader,
  decodeFrame,
  decodeJournalHeader,
  isCleanEnd,
  JOURNAL_HEADER_BYTES,
  type JournalEntry,
  type JournalHeader,
  type JournalKey,
  type JournalPoint,
  type JournalWrite,
} from '../format/journal-format.ts';
import { LeaderEpochs } from '../format/leader-epochs.ts';

/** The commit journal that an earlier process has left. */
export interface FoundJournal {
  /** The file names of its parts. */
  readonly parts: readonly string[];
  /**
   * The bytes after the last sound frame, or those that the operator has given up; `null` if the
   * journal ends cleanly.
   */
  readonly torn: { readonly where: string; readonly bytes: number } | null;
  /** The operator has removed it, and named it in `cut-tails`. */
  readonly wasRemovedByOperator: boolean;
  /** The number for the next part. No earlier part had it. */
  readonly nextNumber: number;
  /** Writes that may be missing in the files of a log, oldest first. */
  writesOf(key: JournalKey): readonly JournalWrite[];
}

/**
 * Reads the commit journal of a data directory. After the last sound frame, anything but an end
 * mark and zeros counts as torn. Throws `StorageError` if durable frames are missing: below the
 * checkpoint, in a part that another part follows, or with a whole part that the checkpoint names.
 */
export async function readJournal(
  files: FileSystem,
  directory: string,
  checkpointed: JournalPoint,
): Promise<FoundJournal> {
  const numbered: { readonly name: string; readonly number: number }[] = [];
  const names = await files.list(directory);
  for (const name of names) {
    const number = parseJournalFile(name);
    if (number !== undefined) numbered.push({ name, number });
  }
  const newest = Math.max(checkpointed.part, ...checkpointed.parts);
  const named = journalFile(newest);
  const wasRemovedByOperator =
    !names.includes(named) &&
    names.includes(TRUNCATED_TAILS_FILE) &&
    wordsOf(await files.readFile(`${directory}/${TRUNCATED_TAILS_FILE}`)).includes(named);
  const unusable = (problem: string): StorageError =>
    new StorageError(
      `${problem}; it may hold acknowledged records of partitions that are not in their own files yet. ${replaceOrRepair(`go on without those records: write ${named} into a file ${TRUNCATED_TAILS_FILE} in that folder and remove all commit-journal files; the node then leads only after it has asked the other replicas for more`)}`,
    );
  const damaged = (path: string, problem: string): StorageError =>
    unusable(`${path} is damaged: ${problem}`);
  const missing = checkpointed.parts.map(journalFile).find((name) => !names.includes(name));
  if (missing !== undefined && !wasRemovedByOperator)
    throw unusable(`${directory}/${missing} is missing`);
  const writes = new Map<string, JournalWrite[]>();
  let before: SoundPart | undefined;
  let torn: FoundJournal['torn'] = null;
  for (const { name, number } of numbered) {
    const path = `${directory}/${name}`;
    const bytes = await files.readFile(path);
    const part = readPart(path, number, bytes, writes, damaged);
    if (number === checkpointed.part && part.end < checkpointed.position) {
      throw damaged(
        path,
        `it is sound up to byte ${part.end}, ${checkpointed.position} were durable`,
      );
    }
    // The header of a part is durable once it has a frame. Then a different chain proves that the
    // part before has lost frames.
    const hasFrame = part.end > JOURNAL_HEADER_BYTES;
    if (before !== undefined && hasFrame && part.chainBefore !== before.chain) {
      throw damaged(
        before.path,
        `it ends at byte ${before.end}, and the next part knows more of it`,
      );
    }
    before = part;
    const rest = bytes.subarray(part.end);
    // Only a part with a frame vouches for the end of the part before.
    if (hasFrame) torn = null;
    // A part has an end mark before the checkpoints name it. Old checkpoints name no parts.
    const needsMark = rest.length > 0 || checkpointed.parts.includes(number);
    if (needsMark && !isCleanEnd(rest, part.chain)) {
      torn = { where: `${path} at byte ${part.end}`, bytes: rest.length };
    }
  }
  return {
    torn: wasRemovedByOperator
      ? { where: `${directory}/${named}`, bytes: checkpointed.position }
      : torn,
    wasRemovedByOperator,
    parts: numbered.map(({ name }) => name),
    nextNumber: Math.max(newest, numbered.at(-1)?.number ?? 0) + 1,
    writesOf: (key) => writes.get(nameOf(key)) ?? [],
  };
}

const wordsOf = (bytes: Uint8Array): string[] => Buffer.from(bytes).toString().split(/\s+/);

/**
 * Removes the journal after its content was written to the files of the logs. Each part is removed
 * durably before the next one, whose void entries cancel its stale writes.
 */
export async function removeJournal(
  files: FileSystem,
  directory: string,
  { parts }: FoundJournal,
): Promise<void> {
  for (const name of parts) {
    await files.removeFile(`${directory}/${name}`);
    await files.syncDirectory(directory);
  }
}

interface SoundPart {
  readonly path: string;
  readonly chainBefore: number;
  readonly chain: number;
  /** The end of the last sound frame; 0 if the header is not sound. */
  readonly end: number;
}

/** Adds the writes of a part to `writes`. */
function readPart(
  path: string,
  number: number,
  bytes: Uint8Array,
  writes: Map<string, JournalWrite[]>,
  damaged: (path: string, problem: string) => StorageError,
): SoundPart {
  const headerBytes = bytes.subarray(0, JOURNAL_HEADER_BYTES);
  const header = soundHeader(headerBytes, number);
  if (header === undefined) return { path, chainBefore: 0, chain: 0, end: 0 };
  let chain = chainOfHeader(headerBytes);
  let end = JOURNAL_HEADER_BYTES;
  try {
    for (;;) {
      const frame = decodeFrame(bytes, end, chain);
      if (frame === undefined) break;
      for (const entry of frame.entries) take(entry, writes);
      ({ chain, end } = frame);
    }
  } catch (error) {
    if (!(error instanceof CorruptError)) throw error;
    throw damaged(path, `at byte ${end}, ${error.message}`);
  }
  return { path, chainBefore: header.chainBefore, chain, end };
}

/** Returns `undefined` if the header is torn, because the process died while it made the part. */
function soundHeader(bytes: Uint8Array, number: number): JournalHeader | undefined {
  try {
    const header = decodeJournalHeader(bytes);
    return header.number === number ? header : undefined;
  } catch (error) {
    if (!(error instanceof CorruptError)) throw error;
    return undefined;
  }
}

function take(entry: JournalEntry, writes: Map<string, JournalWrite[]>): void {
  const name = nameOf(entry);
  const known = writes.get(name) ?? [];
  if (known.length === 0) writes.set(name, known);
  if (entry.kind === 'void') known.length = 0;
  else known.push(entry);
}

const nameOf = ({ topicId, partition }: JournalKey): string => `${topicId}-${partition}`;

/** What the journal and the checkpoints know of a log. */
export interface JournaledLog {
  readonly writes: readonly JournalWrite[];
  /** Without one, the log starts at its first segment. */
  readonly checkpoint: LogCheckpoint | undefined;
}

/** The segment was durable up to this position. */
export interface JournaledEnd {
  readonly segmentBase: Offset;
  readonly position: number;
}

/**
 * Writes the journaled bytes of a log into its segments, fsyncs them and returns where they end.
 * Segments wholly before the local start are skipped, as they are deleted or about to be. Throws
 * `LogCorruptError` if a segment is missing or too short. Even then it first writes all bytes,
 * because the journal will be removed.
 */
export async function replayJournal(
  files: FileSystem,
  folder: string,
  { writes, checkpoint }: JournaledLog,
): Promise<JournaledEnd | null> {
  if (writes.length === 0) return null;
  const bases = offsetsOf(await files.list(folder), '.log');
  const startOffset = checkpoint === undefined ? (bases[0] ?? 0) : localStartOf(checkpoint);
  const first = bases.findLast((base) => base <= startOffset) ?? offset(0);
  let problem: string | null = null;
  let end: JournaledEnd | null = null;
  for (const base of new Set(writes.map(({ segmentBase }) => segmentBase))) {
    if (base < first) continue;
    const path = `${folder}/${offsetFile(base, '.log')}`;
    if (!bases.includes(base)) problem ??= `${path} is missing, the journal holds bytes of it`;
    const file = await files.open(path, 'create');
    try {
      const ofSegment = writes.filter(({ segmentBase }) => segmentBase === base);
      const [{ position: begin }] = ofSegment as [JournalWrite];
      const size = await file.size();
      if (size < begin) problem ??= `${path} has ${size} bytes, ${begin} were durable`;
      for (const { position, chunks } of joined(ofSegment)) await file.write(position, chunks);
      await file.sync();
      const last = ofSegment.at(-1)!;
      end = { segmentBase: base, position: last.position + last.bytes };
    } finally {
      await file.close();
    }
  }
  if (problem !== null) throw new LogCorruptError(problem);
  return end;
}

/** Joins writes that follow each other in the file. A busy log has thousands of small ones. */
function joined(writes: readonly JournalWrite[]): Pick<JournalWrite, 'position' | 'chunks'>[] {
  const runs: { position: number; chunks: Uint8Array[] }[] = [];
  let end = -1;
  for (const { position, chunks, bytes } of writes) {
    if (position !== end) runs.push({ position, chunks: [] });
    runs.at(-1)!.chunks.push(...chunks);
    end = position + bytes;
  }
  return runs;
}

/**
 * Raises the checkpoint of a damaged log to the end that the journal proved durable. The next start
 * has no journal, and must still find the damage.
 *
 * Large commits pass the journal by, so the leader epochs of their records are unknown. The high
 * watermark is lowered to a record whose epoch is known, as replicas compare their logs there.
 */
export function raisedCheckpoint(
  checkpoint: LogCheckpoint | null,
  log: Pick<LogCheckpoint, 'topicPartition' | 'topicId'>,
  writes: readonly JournalWrite[],
): LogCheckpoint | null {
  const last = writes.at(-1);
  if (last === undefined) return checkpoint;
  const epochs = new LeaderEpochs(checkpoint?.epochs);
  let endOffset = last.segmentBase;
  const safeTo = checkpoint?.highWatermark ?? 0;
  let knownSafeTo = Math.min(safeTo, checkpoint?.endOffset ?? 0);
  for (const { leaderEpoch, baseOffset, nextOffset } of writes
    .flatMap(({ chunks }) => chunks)
    .flatMap(splitBatches)) {
    epochs.learn(leaderEpoch, baseOffset);
    endOffset = nextOffset;
    if (baseOffset < safeTo) knownSafeTo = Math.max(knownSafeTo, Math.min(safeTo, nextOffset));
  }
  const { segmentBase, position, bytes } = last;
  if (checkpoint !== null && checkpoint.endOffset >= endOffset) return checkpoint;
  return {
    ...log,
    endOffset,
    segmentBase,
    position: position + bytes,
    logStartOffset: checkpoint?.logStartOffset ?? offset(0),
    evictedTo: checkpoint?.evictedTo,
    finishedBefore: checkpoint?.finishedBefore ?? offset(0),
    index: NO_INDEX,
    claimedTimes: checkpoint === null ? [] : checkpoint.claimedTimes,
    uncheckedBefore: checkpoint === null ? offset(0) : checkpoint.uncheckedBefore,
    highWatermark: offset(knownSafeTo),
    firstDirtyOffset: checkpoint?.firstDirtyOffset ?? offset(0),
    tombstonesFrom: checkpoint?.tombstonesFrom ?? offset(0),
    isClean: false,
    segmentCount: checkpoint?.segmentCount ?? 1,
    totalBytes: checkpoint?.totalBytes ?? 0,
    epochs: epochs.entries,
  };
}
