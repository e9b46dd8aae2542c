import { compressionName, isCompression } from '../../../base/codec/compression.ts';
import { CorruptError } from '../../../base/codec/reader.ts';
import { recordFields } from '../../../base/codec/record-text.ts';
import { EVICTED_FILE } from '../../../core/log/format/evicted-part.ts';
import { type InspectedBatch, readBatches } from '../../../core/log/recovery/inspect.ts';
import type { BatchView } from '../../../core/records/batch-view.ts';
import { readMarker } from '../../../core/records/control-batch.ts';
import { RecordCursor } from '../../../core/records/record-cursor.ts';
import type { CommandContext } from '../../command-context.ts';
import { CommandError, ExitCode } from '../../exit-code.ts';
import { findJournal, findPartitionFolders } from '../../input/partition-folders.ts';
import { ChunkedOutput } from '../../output/chunked-output.ts';

export interface LogDumpOptions {
  readonly records?: boolean;
  readonly json?: boolean;
}

/** The most that the records of one batch may take when they are decompressed. */
const MAX_DECOMPRESSED_BYTES = 256 * 1024 * 1024;

/**
 * `varve log dump`: a line for each batch, and optionally for each record, offline. It reports
 * damage on standard error, still shows the rest, and fails at the end.
 */
export async function dumpLog(
  path: string,
  options: LogDumpOptions,
  context: CommandContext,
): Promise<void> {
  const { env, errors, signal } = context;
  const output = new ChunkedOutput(context.output);
  let damaged = 0;
  const report = (place: string, problem: string): void => {
    damaged++;
    errors.tell(`varve: ${place}: ${problem}\n`);
  };
  const folders = await findPartitionFolders(env.files, path);
  const journal = await findJournal(env.files, folders[0]!);
  if (journal.problem !== undefined)
    errors.tell(`warning: the newest records may be missing: ${journal.problem}\n`);
  for (const folder of folders) {
    if ((await env.files.stat(`${folder.path}/${EVICTED_FILE}`)) !== undefined)
      errors.tell(`note: the older records of ${folder.path} are in the bucket, and not shown\n`);
    const journaled = await journal.writesOf(folder);
    for await (const found of readBatches(env.files, folder.path, journaled)) {
      signal.throwIfAborted();
      const place = `${folder.path}/${found.file}:${found.position}`;
      if ('problem' in found) {
        report(place, found.problem);
        continue;
      }
      try {
        await writeBatch(folder.path, found, options, output);
      } catch (error) {
        if (!(error instanceof CorruptError)) throw error;
        report(place, error.message);
      }
    }
  }
  await output.flush();
  if (damaged > 0) {
    const places = damaged === 1 ? 'one place' : `${damaged} places`;
    throw new CommandError(ExitCode.failure, `${path} is damaged in ${places}`);
  }
}

async function writeBatch(
  folder: string,
  { file, position, batch }: InspectedBatch,
  { json, records }: LogDumpOptions,
  output: ChunkedOutput,
): Promise<void> {
  const fields = batchFields(batch);
  if (json) {
    output.add(jsonLine({ type: 'batch', file: `${folder}/${file}`, position, ...fields }));
  } else {
    const words = Object.entries(fields).map(([name, value]) => `${name}: ${value}`);
    output.add(`${folder}/${file}:${position} ${words.join(' ')}\n`);
  }
  if (records) {
    const cursor = new RecordCursor(batch, { maxDecompressedBytes: MAX_DECOMPRESSED_BYTES });
    while (cursor.advance()) {
      const { offset, timestamp: timestampMs, key, value, headers } = cursor;
      const record = recordFields({ offset, timestampMs, key, value, headers });
      output.add(json ? jsonLine({ type: 'record', ...record }) : `  ${jsonLine(record)}`);
      if (output.isFull) await output.flush();
    }
  }
  if (output.isFull) await output.flush();
}

const jsonLine = (value: unknown): string => `${JSON.stringify(value)}\n`;

function batchFields(batch: BatchView): Record<string, string | number | boolean> {
  const { compression } = batch;
  return {
    baseOffset: batch.baseOffset,
    lastOffset: batch.lastOffset,
    recordCount: batch.recordCount,
    sizeInBytes: batch.sizeInBytes,
    leaderEpoch: batch.leaderEpoch,
    compression: isCompression(compression) ? compressionName(compression) : compression,
    timestampType: batch.timestampType,
    maxTimestamp: batch.maxTimestamp,
    producerId: batch.producerId,
    producerEpoch: batch.producerEpoch,
    baseSequence: batch.baseSequence,
    isTransactional: batch.isTransactional,
    isControl: batch.isControl,
    ...markerFields(batch),
    ...(batch.deleteHorizonMs < 0 ? {} : { deleteHorizonMs: batch.deleteHorizonMs }),
  };
}

function markerFields(batch: BatchView): Record<string, string | number> {
  const record = batch.isControl ? readMarker(batch) : undefined;
  if (record === undefined) return {};
  return { marker: record.type, coordinatorEpoch: record.coordinatorEpoch };
}
