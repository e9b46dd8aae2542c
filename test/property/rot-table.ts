import { decodeCheckpoints } from '../../src/core/log/format/checkpoints.ts';
import {
  chainOfHeader,
  decodeFrame,
  JOURNAL_HEADER_BYTES,
} from '../../src/core/log/format/journal-format.ts';
import { SimulatedRandom } from '../simulation/env/simulated-random.ts';
import type { Reaction } from './rot-observation.ts';
import type { Directory, Image } from './rotten-directory.ts';

/** How the process ended before the damage was done. */
export const ends = ['clean', 'killed'] as const;
export type End = (typeof ends)[number];

export const harms = ['flip', 'zero', 'truncate', 'extend', 'older'] as const;
/**
 * A bit flips, a page is zeros, the end is missing, something follows it, an older version is back.
 */
export type Impact = (typeof harms)[number];

type Reactions = { readonly [harm in Impact]?: readonly Reaction[] };

/** One kind of file, or part of one, and all that may become of a directory in which it rots. */
export interface RotRow {
  readonly what: string;
  /** Names in the data directory. */
  readonly names: RegExp;
  /** Which bytes; all if it is left out. */
  readonly part?: (directory: Directory) => { readonly from: number; readonly to: number };
  /** Bytes whose lowest bit is flipped in any case. */
  readonly aims?: readonly number[];
  readonly clean: Reactions;
  readonly killed: Reactions;
}

const same = (reactions: Reactions) => ({ clean: reactions, killed: reactions });
const all = (...reactions: Reaction[]): Reactions => ({
  flip: reactions,
  zero: reactions,
  truncate: reactions,
  extend: reactions,
});

const markedPosition = ({ killed }: Directory): number =>
  decodeCheckpoints(killed.get('durable-marks')!).logs.get('orders-0')!.position;

/** The last byte of each field of a batch's header. */
const headerFields = [7, 11, 15, 16, 20, 22, 26, 34, 42, 50, 52, 56, 60];
/** The id in a `partition.metadata`. */
const topicIdBytes = Array.from({ length: 22 }, (_, i) => 21 + i);

/** Documentation and test: `src/manual/reference/bit-rot.md` is made of it. */
export const rotRows: readonly RotRow[] = [
  {
    what: 'closed segment, `.log`',
    names: /^orders-0\/0+(15|45)\.log$/,
    aims: headerFields,
    ...same({ ...all('batches refused'), older: ['batches refused'] }),
  },
  {
    what: 'active segment, below the checkpoint',
    names: /^orders-0\/0+90\.log$/,
    part: (directory) => ({ from: 0, to: markedPosition(directory) }),
    clean: {
      flip: ['batches refused'],
      zero: ['batches refused'],
      truncate: ['partition stopped'],
    },
    killed: {
      flip: ['partition stopped'],
      zero: ['partition stopped'],
      truncate: ['partition stopped'],
    },
  },
  {
    what: 'active segment, above the checkpoint',
    names: /^orders-0\/0+90\.log$/,
    part: (directory) => ({ from: markedPosition(directory), to: Number.MAX_SAFE_INTEGER }),
    clean: { extend: ['unharmed'] },
    killed: {
      flip: ['tail truncated'],
      zero: ['tail truncated'],
      truncate: ['tail truncated'],
      extend: ['unharmed'],
    },
  },
  {
    what: 'indexes of closed segments, `.index` and `.timeindex`',
    names: /^orders-0\/0+(15|45)\.(time)?index$/,
    ...same({ ...all('rebuilt'), older: ['rebuilt'] }),
  },
  {
    what: 'indexes of the active segment',
    names: /^orders-0\/0+90\.(time)?index$/,
    clean: { ...all('rebuilt'), extend: ['unharmed'] },
    killed: all('unharmed'),
  },
  {
    what: 'producers, the newest `.producers`',
    names: /^orders-0\/0+newest\.producers$/,
    ...same(all('rebuilt')),
  },
  {
    what: 'producers as Kafka writes them, `.snapshot`',
    names: /^orders-0\/0+\d+\.snapshot$/,
    ...same(all('unharmed')),
  },
  {
    what: '`leader-epoch-checkpoint`',
    names: /^orders-0\/leader-epoch-checkpoint$/,
    ...same({ ...all('unharmed'), older: ['unharmed'] }),
  },
  {
    what: 'topic id, `partition.metadata`',
    names: /^orders-0\/partition\.metadata$/,
    // It says the same without its last byte, the end of the line.
    part: () => ({ from: 0, to: 43 }),
    aims: topicIdBytes,
    ...same(all('rebuilt')),
  },
  {
    what: '`durable-marks`',
    names: /^durable-marks$/,
    ...same({ ...all('start refused'), older: ['start moved back'] }),
  },
  { what: '`identity.json`', names: /^identity\.json$/, ...same(all('start refused')) },
  {
    what: '`hard-state`, one of two slots',
    names: /^hard-state$/,
    part: () => ({ from: 36, to: Number.MAX_SAFE_INTEGER }),
    ...same({ ...all('unharmed'), older: ['unharmed'] }),
  },
  {
    what: 'a value of the key-value store `metadata/`: log, snapshot, hard state',
    names: /^metadata\/(65|68|73)/,
    ...same({ ...all('start refused'), older: ['start refused'] }),
  },
];

const journaledPosition = ({ killed }: Directory): number =>
  decodeCheckpoints(killed.get('durable-marks')!).journal.position;

/** Where the last frame ends. */
function journalEnd({ killed }: Directory): number {
  const [, part] = [...killed].find(([name]) => name.startsWith('commit-journal.'))!;
  let last = { end: JOURNAL_HEADER_BYTES, chain: chainOfHeader(part) };
  for (;;) {
    const frame = decodeFrame(part, last.end, last.chain);
    if (frame === undefined) return last.end;
    last = frame;
  }
}

/** Of a directory with a journal, which a clean stop does not leave. */
export const journalRows: readonly RotRow[] = [
  {
    what: 'commit journal, below the checkpoint',
    names: /^commit-journal\./,
    part: (directory) => ({ from: 0, to: journaledPosition(directory) }),
    clean: {},
    killed: {
      flip: ['start refused'],
      zero: ['start refused'],
      truncate: ['start refused'],
      older: ['start refused'],
    },
  },
  {
    what: 'commit journal, above the checkpoint',
    names: /^commit-journal\./,
    part: (directory) => ({ from: journaledPosition(directory), to: journalEnd(directory) }),
    clean: {},
    killed: { flip: ['tail truncated'], zero: ['tail truncated'], truncate: ['tail truncated'] },
  },
  {
    what: 'commit journal, its end mark and zeros',
    names: /^commit-journal\./,
    part: (directory) => ({ from: journalEnd(directory), to: Number.MAX_SAFE_INTEGER }),
    clean: {},
    killed: { flip: ['unharmed'], truncate: ['unharmed'], extend: ['unharmed'] },
  },
];

/** The files of an image that a row is about. */
export function namesOf({ names }: RotRow, image: Image): string[] {
  const newest = [...image.keys()].filter((name) => /^orders-0\/.*\.producers$/.test(name)).at(-1);
  const alias = newest?.replace(/\d+\.producers$/, '0newest.producers');
  return [...image.keys()].filter((name) => names.test(name === newest ? alias! : name));
}

export interface RotCase {
  readonly row: RotRow;
  readonly end: End;
  readonly harm: Impact;
  readonly name: string;
  readonly bytes: Uint8Array;
  /** For messages. */
  readonly where: number;
}

const PAGE_BYTES = 256;

/** `samples` cases of each cell of the table that says something. */
export function* drawCases(
  directory: Directory,
  samples: number,
  rows: readonly RotRow[] = rotRows,
): Generator<RotCase> {
  const random = new SimulatedRandom(7);
  for (const row of rows) {
    for (const end of ends) {
      const image = directory[end];
      for (const name of namesOf(row, image)) {
        const bytes = image.get(name)!;
        const part = row.part?.(directory);
        const from = part?.from ?? 0;
        const to = Math.min(part?.to ?? bytes.length, bytes.length);
        for (const harm of harms) {
          if (row[end][harm] === undefined) continue;
          const older = directory.older.get(name);
          for (const where of harm === 'flip' ? (row.aims ?? []) : []) {
            const harmed = bytes.slice();
            harmed[where]! ^= 1;
            yield { row, end, harm, name, bytes: harmed, where };
          }
          for (let i = 0; i < (harm === 'older' ? 1 : samples); i++) {
            const where = from === to ? from : random.between(from, to - 1);
            const harmed = harm === 'older' ? older : impactAt(bytes, harm, where, to, random);
            // Zeros may be what was there; not every file has an older version.
            if (harmed === undefined || Buffer.compare(harmed, bytes) === 0) continue;
            yield { row, end, harm, name, bytes: harmed, where };
          }
        }
      }
    }
  }
}

function impactAt(
  bytes: Uint8Array,
  harm: Exclude<Impact, 'older'>,
  where: number,
  end: number,
  random: SimulatedRandom,
): Uint8Array {
  if (harm === 'truncate') return bytes.slice(0, where);
  if (harm === 'extend') {
    const more = new Uint8Array(random.between(1, 2 * PAGE_BYTES)).fill(random.pick([0, 2, 255]));
    return Uint8Array.from([...bytes, ...more]);
  }
  const harmed = bytes.slice();
  if (harm === 'zero') harmed.fill(0, where, Math.min(where + PAGE_BYTES, end));
  else harmed[where]! ^= 1 << random.below(8);
  return harmed;
}

const prose = `# Bit rot

This page shows what a node does when a file in its data directory is corrupt. In every case, it serves no wrong record, skips no offset silently, and deletes nothing.
For what you should do, see [a damaged partition](../operating/lost-partition.md#a-damaged-partition).

The table has a column for each kind of corruption: a flipped bit, a zeroed page, a truncated file, extra bytes at the end, and an older version of the file.
Where a cell has two outcomes, the first follows a graceful shutdown and the second a kill. \`test/property/bit-rot.test.ts\` tests every cell, and generates this page.

- **batches refused**: Reading the corrupt batches fails with \`CORRUPT_MESSAGE\`, which gives the file, the byte position and the next readable offset.
  All other offsets are served. Each corrupt range is logged and counted in \`varve_log_corrupt_batches_total\` once,
  whether a consumer or the background scrubber (\`log.scrub.interval.ms\`) found it.
- **partition stopped**: Durable data are corrupt at the end of the log, where new records would be appended. This partition rejects all requests,
  and the others keep working. The node logs the reason, and counts it in \`varve_log_damaged_partitions\`.
- **tail truncated**: Corruption after the last checkpoint looks like a write torn by a crash, so the node truncates the log there.
  This affects only data written during the last \`log.marks.interval.ms\`.
- **rebuilt**: The file can be derived from other data, so the node rebuilds it or uses an older one.
  It logs this, and counts it in \`varve_log_rebuilt_files_total\`.
- **unharmed**: There is no effect, because the file is never read, has a second copy, or only needs the extra bytes removed.
- **start moved back**: Records that were deleted from the start of a partition since that version of the file reappear.
- **start refused**: The node does not start, and changes nothing. The error names the file and says what to do. In a cluster, replace the node.

`;

/** The page. */
export function document(): string {
  const cell = (row: RotRow, harm: Impact): string => {
    const [clean, killed] = ends.map((end) => row[end][harm]?.join(', or ') ?? '');
    if (clean === killed || killed === '') return clean!;
    return clean === '' ? killed! : `${clean} / ${killed}`;
  };
  const lines = [...rotRows, ...journalRows].map(
    (row) => `| ${row.what} | ${harms.map((harm) => cell(row, harm)).join(' | ')} |`,
  );
  const head = `| file | ${harms.join(' | ')} |\n| --- |${' --- |'.repeat(harms.length)}\n`;
  return `${prose}${head}${lines.join('\n')}\n`;
}
