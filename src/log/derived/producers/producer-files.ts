import { CorruptError } from '../../../codec/reader.ts';
import type { FileSystem } from '../../../env/ports.ts';
import { swapFile } from '../../../env/replace-file.ts';
import type { Offset } from '../../../model/ids.ts';
import type { BatchView } from '../../../records/batch-view.ts';
import { readControlRecord } from '../../../records/control-batch.ts';
import { type OffsetFileSuffix, offsetFile, parseOffsetFile } from '../../format/file-names.ts';
import type { LogReports } from '../../log-reports.ts';
import {
  decodeKafkaProducers,
  decodeOwnProducers,
  type ProducerSnapshot,
} from './producer-snapshot.ts';
import type { ProducerState, ProducerStates } from './producer-states.ts';

/** The offsets between which a producer snapshot is useful. */
export interface SnapshotRange {
  /** The first offset in the segments. Batches before it cannot be replayed. */
  readonly from: Offset;
  /** The end of the log. A later snapshot describes batches that the log does not have. */
  readonly to: Offset;
}

/**
 * Writes both snapshot files. They are never changed in place: after retention has deleted the
 * batches before it, a snapshot may be all that is known of the producers. The caller makes them
 * durable by syncing the folder, mostly together with other names.
 */
export async function saveProducers(
  files: FileSystem,
  folder: string,
  at: Offset,
  snapshot: ProducerSnapshot,
): Promise<void> {
  await swapFile(files, folder, offsetFile(at, '.producers'), snapshot.own);
  await swapFile(files, folder, offsetFile(at, '.snapshot'), snapshot.kafka);
}

export interface LoadedProducers {
  /** Batches from this offset on must be replayed. */
  readonly from: Offset;
  /** The snapshot was a `.producers` file, which has everything that was known at its offset. */
  readonly isWhole: boolean;
}

/**
 * Restores the newest readable snapshot. Kafka's snapshots keep only one batch of each producer.
 * They are used if there is no `.producers` file and the log no longer has its first record.
 */
export async function loadProducers(
  files: FileSystem,
  folder: string,
  range: SnapshotRange,
  into: { readonly states: ProducerStates; readonly reporter: LogReports },
): Promise<LoadedProducers> {
  const names = await files.list(folder);
  const suffixes = range.from === 0 ? ownSuffix : allSuffixes;
  for (const suffix of suffixes) {
    for (const at of offsetsOf(names, suffix).toReversed()) {
      if (at < range.from || at > range.to) continue;
      const path = `${folder}/${offsetFile(at, suffix)}`;
      const states = await readSnapshot(files, path, suffix, into.reporter);
      if (states === undefined) continue;
      states.sort((a, b) => a.lastAppendMs - b.lastAppendMs);
      for (const state of states) into.states.restore(state);
      return { from: at, isWhole: suffix === '.producers' };
    }
  }
  return { from: range.from, isWhole: false };
}

const ownSuffix = ['.producers'] as const;
const allSuffixes = ['.producers', '.snapshot'] as const;

/** Updates the producers with a batch. Throws `CorruptError` for a bad marker. */
export function replayProducer(states: ProducerStates, batch: BatchView, nowMs: number): void {
  if (!batch.hasProducer) return;
  if (!batch.isControl) {
    states.append(batch, batch.baseOffset, batch.lastOffset, nowMs);
    return;
  }
  const record = readControlRecord(batch);
  if (record?.type === 'abort' || record?.type === 'commit') {
    states.appendMarker(batch, record.coordinatorEpoch, nowMs);
  }
}

/** The offsets of the files with that suffix, in rising order. */
export function offsetsOf(names: readonly string[], suffix: OffsetFileSuffix): Offset[] {
  const offsets: Offset[] = [];
  for (const name of names) {
    const parsed = parseOffsetFile(name);
    if (parsed?.suffix === suffix) offsets.push(parsed.at);
  }
  return offsets.sort((a, b) => a - b);
}

async function readSnapshot(
  files: FileSystem,
  path: string,
  suffix: '.producers' | '.snapshot',
  reporter: LogReports,
): Promise<ProducerState[] | undefined> {
  try {
    const bytes = await files.readFile(path);
    return suffix === '.producers' ? decodeOwnProducers(bytes) : decodeKafkaProducers(bytes);
  } catch (error) {
    if (!(error instanceof CorruptError)) throw error;
    reporter.rebuilt('producers', path, error.message);
    return undefined;
  }
}
