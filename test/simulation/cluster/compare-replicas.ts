import { isDeepStrictEqual } from 'node:util';
import { MemoryFiles } from '../../../src/base/env/memory-files.ts';
import { partitionName } from '../../../src/base/model/ids.ts';
import { snapshotTableOf } from '../../../src/base/model/snapshot-table.ts';
import {
  decodeCheckpoints,
  type LogCheckpoint,
  localStartOf,
} from '../../../src/core/log/format/checkpoints.ts';
import { CHECKPOINT_FILE } from '../../../src/core/log/format/file-names.ts';
import { readBatches } from '../../../src/core/log/recovery/inspect.ts';
import { hasReservedPrefix } from '../../../src/core/metadata/image.ts';
import { BatchView } from '../../../src/core/records/batch-view.ts';
import { RecordCursor } from '../../../src/core/records/record-cursor.ts';
import { DATA_DIR, type ServerCluster } from '../../support/server-cluster.ts';

export interface StoredRecord {
  readonly offset: number;
  readonly key: string;
  readonly value: string | null;
}

/** Returns the keys in which the records of one replica are wrong. */
export type ReplicaCheck = (records: readonly StoredRecord[]) => string[];

/** A replica on the disk of a node that has stopped in order. */
interface Copy {
  readonly id: number;
  readonly mark: LogCheckpoint;
  /** By base offset. */
  readonly batches: ReadonlyMap<number, string>;
}

/**
 * Says where replicas of a partition do not hold the same bytes, up to the same end. Each replica
 * of a compacted partition compacts for itself, and must pass the check that `compacted` has for
 * it.
 *
 * @param ids in the order in which they have stopped
 * @param lost the partitions that may stay damaged
 */
export async function compareReplicas(
  cluster: ServerCluster,
  ids: readonly number[],
  compacted: ReadonlyMap<string, ReplicaCheck>,
  lost: ReadonlySet<string>,
): Promise<string[]> {
  const findings: string[] = [];
  const seen = new Map<string, Copy>();
  for (const id of ids) {
    const { disk } = cluster.node(id).machine;
    const files = new MemoryFiles(disk.clock, disk.tree);
    const { logs } = decodeCheckpoints(await files.readFile(`${DATA_DIR}/${CHECKPOINT_FILE}`));
    for (const mark of logs.values()) {
      const name = partitionName(mark.topicPartition);
      if (lost.has(name)) continue;
      const copy = { id, mark, batches: await batchesOf(files, name, findings) };
      const check = compacted.get(name);
      if (check !== undefined) {
        const wrong = check([...recordsOf(copy)]);
        if (wrong.length > 0) findings.push(`${name} on node ${id} is wrong in the keys ${wrong}`);
        continue;
      }
      const other = seen.get(name) ?? copy;
      seen.set(name, other);
      const where = difference(other, copy);
      if (where === undefined) continue;
      findings.push(`${name} differs between nodes ${other.id} and ${id}: ${where}`);
    }
  }
  return findings;
}

async function batchesOf(files: MemoryFiles, name: string, findings: string[]) {
  const batches = new Map<number, string>();
  for await (const found of readBatches(files, `${DATA_DIR}/${name}`)) {
    if ('problem' in found) findings.push(`${name}: ${found.problem}`);
    else batches.set(found.batch.baseOffset, Buffer.from(found.batch.bytes).toString('latin1'));
  }
  return batches;
}

function* recordsOf({ batches }: Copy): Iterable<StoredRecord> {
  for (const text of batches.values()) {
    const batch = new BatchView(Buffer.from(text, 'latin1'), 0);
    const cursor = new RecordCursor(batch, { maxDecompressedBytes: 1024 * 1024 });
    while (cursor.advance())
      yield { offset: cursor.offset, key: textOf(cursor.key)!, value: textOf(cursor.value) };
  }
}

function tableOf(copy: Copy, end: number): Map<string, string> {
  const table = new Map<string, string>();
  for (const { offset, key, value } of recordsOf(copy)) {
    if (offset >= end) break;
    if (value === null) table.delete(key);
    else table.set(key, value);
  }
  return table;
}

const textOf = (bytes: Uint8Array | null): string | null => bytes && Buffer.from(bytes).toString();

/**
 * What lies before the start of one of them may be gone there, or not yet. And brokers themselves
 * go on to write to internal topics, and to empty the snapshots of erased keys, when the first
 * nodes have stopped.
 *
 * @param one of the node that stopped first
 */
function difference(one: Copy, other: Copy): string | undefined {
  const { topic } = one.mark.topicPartition;
  const mayGrow = hasReservedPrefix(topic) || topic.endsWith(snapshotTableOf(''));
  // A leader that stops may keep a write of its own that its successor never got.
  const [a, b] = [mayGrow ? one.mark.highWatermark : one.mark.endOffset, other.mark.endOffset];
  if (a > b || (a < b && !mayGrow)) return `one ends at offset ${a}, the other at ${b}`;
  // Each replica compacts for itself, and stamps tombstones with its own time.
  const compactedTo = mayGrow
    ? Math.max(one.mark.firstDirtyOffset, other.mark.firstDirtyOffset)
    : 0;
  if (compactedTo > 0 && compactedTo <= a && !isDeepStrictEqual(tableOf(one, a), tableOf(other, a)))
    return `the newest values before offset ${a}`;
  const start = Math.max(localStartOf(one.mark), localStartOf(other.mark), compactedTo);
  const offsets = new Set([...one.batches.keys(), ...other.batches.keys()]);
  const wrong = [...offsets].find(
    (offset) =>
      offset >= start && offset < a && one.batches.get(offset) !== other.batches.get(offset),
  );
  return wrong === undefined ? undefined : `the batch at offset ${wrong}`;
}
