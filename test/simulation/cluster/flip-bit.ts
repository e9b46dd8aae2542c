import { decodeMarks } from '../../../src/log/durable-marks.ts';
import { MARKS_FILE, parseOffsetFile } from '../../../src/log/file-names.ts';
import { DATA_DIR } from '../../support/server-cluster.ts';
import { rotFile } from '../env/bit-rot.ts';
import type { DiskState } from '../env/disk-state.ts';
import type { SimulatedRandom } from '../env/simulated-random.ts';

/** These topics acknowledge records of which only one disk has a durable copy. */
const SPARED = ['loose', 'cached'];

/** Flips a bit of a segment and says where; undefined if the disk has no records yet. */
export function flipBit(disk: DiskState, random: SimulatedRandom): string | undefined {
  const segments = [...markedSegments(disk)].filter(({ bytes }) => bytes > 0);
  if (segments.length === 0) return undefined;
  const { path, bytes } = random.pick(segments);
  // The first 17 bytes of a batch are outside its checksum.
  const position = random.below(random.chance(0.2) ? Math.min(17, bytes) : bytes);
  rotFile(disk, path, { type: 'flip', position, bit: random.below(8) });
  return `byte ${position} of ${path}`;
}

/** Leaves out the bytes above the durable marks: after a crash, damage there passes for a torn write. */
function* markedSegments(disk: DiskState): Iterable<{ path: string; bytes: number }> {
  const data = disk.tree.find(DATA_DIR, 'rot');
  if (data?.kind !== 'directory') return;
  const marks = data.entries.get(MARKS_FILE);
  // A power cut would bring back older marks while the rename of these is not durable.
  if (marks?.kind !== 'file' || marks !== disk.names.durableEntries(data).get(MARKS_FILE)) return;
  for (const [name, mark] of decodeMarks(marks.content.read(0, marks.content.size)).logs) {
    const folder = data.entries.get(name);
    if (folder?.kind !== 'directory' || SPARED.includes(mark.topicPartition.topic)) continue;
    for (const [file, node] of folder.entries) {
      const parsed = parseOffsetFile(file);
      if (node.kind !== 'file' || parsed?.suffix !== '.log') continue;
      if (parsed.at > mark.segmentBase) continue;
      const end = parsed.at === mark.segmentBase ? mark.position : Infinity;
      yield { path: `${DATA_DIR}/${name}/${file}`, bytes: Math.min(end, node.content.size) };
    }
  }
}
