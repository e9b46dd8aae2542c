import { decodeCheckpoints } from '../../../src/core/log/format/checkpoints.ts';
import { CHECKPOINT_FILE, parseOffsetFile } from '../../../src/core/log/format/file-names.ts';
import { DATA_DIR } from '../../support/server-cluster.ts';
import { rotFile } from '../env/bit-rot.ts';
import type { DiskState } from '../env/disk-state.ts';
import type { SimulatedRandom } from '../env/simulated-random.ts';

/** These topics acknowledge records of which only one disk has a durable copy. */
const SPARED = ['loose', 'cached', 'risky'];
/** The bytes of a batch up to here are outside its checksum. */
const UNCHECKED_BYTES = 17;

export interface Place {
  readonly path: string;
  readonly position: number;
}

export interface SegmentFile {
  readonly topic: string;
  readonly path: string;
  readonly bytes: Uint8Array;
  /** So many bytes lie below the durable checkpoints. */
  readonly marked: number;
}

export function flipBit(disk: DiskState, { path, position }: Place, random: SimulatedRandom): void {
  rotFile(disk, path, { type: 'flip', position, bit: random.below(8) });
}

/** A place below the checkpoints in each segment. Recovery takes damage there for what it is. */
export const oldPlaces = (disk: DiskState, random: SimulatedRandom): Place[] =>
  [...segmentsOf(disk)]
    .filter(({ topic, marked }) => marked > 0 && !SPARED.includes(topic))
    .map(({ path, marked }) => ({
      path,
      position: random.below(random.chance(0.2) ? Math.min(UNCHECKED_BYTES, marked) : marked),
    }));

/**
 * A place in the first batch above the checkpoints of each log. After a crash, damage there passes
 * for a torn write.
 */
export const newPlaces = (disk: DiskState): Place[] =>
  [...segmentsOf(disk)]
    .filter(({ topic }) => !SPARED.includes(topic))
    .map(({ path, bytes, marked }) => ({ path, bytes, position: marked + 2 * UNCHECKED_BYTES }))
    .filter(({ bytes, position }) => position < bytes.length);

/** The segments up to the one that the durable checkpoints name. */
export function* segmentsOf(disk: DiskState, only?: string): Iterable<SegmentFile> {
  const data = disk.tree.find(DATA_DIR, 'rot');
  if (data?.kind !== 'directory') return;
  const checkpoints = data.entries.get(CHECKPOINT_FILE);
  // A power cut would bring back older checkpoints while the rename of these is not durable.
  if (
    checkpoints?.kind !== 'file' ||
    checkpoints !== disk.names.durableEntries(data).get(CHECKPOINT_FILE)
  )
    return;
  for (const [name, checkpoint] of decodeCheckpoints(
    checkpoints.content.read(0, checkpoints.content.size),
  ).logs) {
    const { topic } = checkpoint.topicPartition;
    const folder = data.entries.get(name);
    if (folder?.kind !== 'directory' || topic !== (only ?? topic)) continue;
    for (const [file, node] of folder.entries) {
      const parsed = parseOffsetFile(file);
      if (node.kind !== 'file' || parsed?.suffix !== '.log') continue;
      if (parsed.at > checkpoint.segmentBase) continue;
      const bytes = node.content.read(0, node.content.size);
      const marked = Math.min(
        parsed.at === checkpoint.segmentBase ? checkpoint.position : Infinity,
        bytes.length,
      );
      yield { topic, path: `${DATA_DIR}/${name}/${file}`, bytes, marked };
    }
  }
}
