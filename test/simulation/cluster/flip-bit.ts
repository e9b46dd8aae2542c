import { decodeMarks } from '../../../src/log/format/durable-marks.ts';
import { MARKS_FILE, parseOffsetFile } from '../../../src/log/format/file-names.ts';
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
  /** So many bytes lie below the durable marks. */
  readonly marked: number;
}

export function flipBit(disk: DiskState, { path, position }: Place, random: SimulatedRandom): void {
  rotFile(disk, path, { type: 'flip', position, bit: random.below(8) });
}

/** A place below the marks in each segment. Recovery takes damage there for what it is. */
export const oldPlaces = (disk: DiskState, random: SimulatedRandom): Place[] =>
  [...segmentsOf(disk)]
    .filter(({ topic, marked }) => marked > 0 && !SPARED.includes(topic))
    .map(({ path, marked }) => ({
      ...{
        path,
        position: random.below(random.chance(0.2) ? Math.min(UNCHECKED_BYTES, marked) : marked),
      },
    }));

/** A place in the first batch above the marks of each log. After a crash, damage there passes for a torn write. */
export const newPlaces = (disk: DiskState): Place[] =>
  [...segmentsOf(disk)]
    .filter(({ topic }) => !SPARED.includes(topic))
    .map(({ path, bytes, marked }) => ({ path, bytes, position: marked + 2 * UNCHECKED_BYTES }))
    .filter(({ bytes, position }) => position < bytes.length);

/** The segments up to the one that the durable marks name. */
export function* segmentsOf(disk: DiskState, only?: string): Iterable<SegmentFile> {
  const data = disk.tree.find(DATA_DIR, 'rot');
  if (data?.kind !== 'directory') return;
  const marks = data.entries.get(MARKS_FILE);
  // A power cut would bring back older marks while the rename of these is not durable.
  if (marks?.kind !== 'file' || marks !== disk.names.durableEntries(data).get(MARKS_FILE)) return;
  for (const [name, mark] of decodeMarks(marks.content.read(0, marks.content.size)).logs) {
    const { topic } = mark.topicPartition;
    const folder = data.entries.get(name);
    if (folder?.kind !== 'directory' || topic !== (only ?? topic)) continue;
    for (const [file, node] of folder.entries) {
      const parsed = parseOffsetFile(file);
      if (node.kind !== 'file' || parsed?.suffix !== '.log') continue;
      if (parsed.at > mark.segmentBase) continue;
      const bytes = node.content.read(0, node.content.size);
      const marked = Math.min(
        parsed.at === mark.segmentBase ? mark.position : Infinity,
        bytes.length,
      );
      yield { topic, path: `${DATA_DIR}/${name}/${file}`, bytes, marked };
    }
  }
}
