import type { FolderNode } from '../../../src/base/env/file-tree.ts';
import {
  BATCH_HEADER_BYTES,
  BATCH_MAGIC,
  BatchField,
  BatchView,
} from '../../../src/core/records/batch-view.ts';
import { recordsOf } from '../../../src/core/records/record-cursor.ts';
import type { Violation } from '../checkers/all.ts';
import { namedObjects, textsIn } from '../tiers/bucket-contents.ts';
import type { Company } from './company.ts';
import { describeEntry, type Entry, ORDERS, PRICES } from './model.ts';

/** The first that fits the path of a file names it. */
const PLACES = [
  ['dead letters', /\.dead-letters-/],
  ['redriven jobs', /\/__redrive\./],
  ['schedules', /\/__scheduled-/],
  ['states of queues', /\/__queue_state-/],
  ['snapshots', /\.snapshots-/],
  ['journal', /commit-journal/],
  ['bucket', /^tiers\//],
  ['logs', /./],
] as const;

type Place = (typeof PLACES)[number][0];

/** Finds the erased and purged values in all files and objects. Their time must have passed. */
export function scanDisks({ world, model }: Company): Violation[] {
  const found: Violation[] = [];
  const { nodes, bucket } = world.cluster;
  const holders = new Map(
    nodes.values().map(({ id, machine }) => [`node ${id}`, filesOf(machine.disk.tree.root, '')]),
  );
  if (bucket !== undefined) holders.set('the bucket', textsIn(bucket));
  for (const [holder, files] of holders)
    for (const [path, text] of files) {
      const [place] = PLACES.find(([, pattern]) => pattern.test(path))!;
      for (const entry of new Set(model.entriesIn(decompressed(text)))) {
        const reason = whyForbidden(entry, place);
        if (reason === undefined) continue;
        const problem = `${holder} has ${describeEntry(entry)} in ${path}`;
        found.push({ checker: `${reason} bytes leave the ${place}`, problem });
      }
    }
  return found;
}

/** The objects that a pointer names. */
function uploaded({
  world: {
    cluster: { bucket },
  },
  image,
}: Company): [name: string, text: string][] {
  if (bucket === undefined) return [];
  const named = new Set(namedObjects(bucket, image));
  return textsIn(bucket).filter(([name]) => named.has(name));
}

export const uploadedEntries = (company: Company): Entry[] =>
  uploaded(company).flatMap(([, text]) => company.model.entriesIn(decompressed(text)));

/**
 * The orders that share a segment or a chunk with one that is not old yet. Retention deletes whole
 * ones, and a follower that catches up may put the records of weeks into one.
 */
export const besideYoungOrders = (company: Company): Entry[] =>
  [...company.world.cluster.nodes.values()]
    .flatMap(({ machine }) => [...filesOf(machine.disk.tree.root, '')])
    .filter(([path]) => path.includes(`/${ORDERS}-`) && path.endsWith('.log'))
    .concat(uploaded(company))
    .map(([, text]) => company.model.entriesIn(decompressed(text)))
    .filter((entries) => entries.some((entry) => !company.model.isOld(entry)))
    .flat();

function whyForbidden({ state, topic, trouble }: Entry, place: Place): string | undefined {
  // These may be the only copy of unfinished work, so a purge keeps them.
  if (place === 'dead letters' || place === 'redriven jobs')
    return state === 'erased' ? state : undefined;
  // All logs share the journal, so a value there may be that of a dead letter.
  const mayBeLetter = place === 'journal' && trouble === 'reject' && state !== 'erased';
  if (topic.state === 'purged') return mayBeLetter ? undefined : 'purged';
  // Compaction rests while a topic is deleted.
  if (topic.state === 'deleted') return undefined;
  return state === 'erased' || (state === 'replaced' && topic.name === PRICES) ? state : undefined;
}

/** The text of a file, and the records of all compressed batches that lie anywhere in it. */
function decompressed(text: string): string {
  const bytes = Buffer.from(text, 'latin1');
  let all = text;
  for (let at = bytes.indexOf(BATCH_MAGIC); at >= 0; at = bytes.indexOf(BATCH_MAGIC, at + 1)) {
    const start = at - BatchField.magic;
    if (start < 0 || start + BATCH_HEADER_BYTES > bytes.length) continue;
    const size = bytes.readInt32BE(start + 8);
    const hasCodec = bytes.readUInt16BE(start + BatchField.attributes) % 8 > 0;
    if (!hasCodec || size < BATCH_HEADER_BYTES - 12 || size > bytes.length) continue;
    try {
      all += Buffer.from(recordsOf(new BatchView(bytes, start), 1024 ** 2)).toString('latin1');
    } catch {
      // Other bytes only looked like a batch.
    }
  }
  return all;
}

function* filesOf(folder: FolderNode, path: string): Iterable<[path: string, text: string]> {
  for (const [name, node] of folder.entries) {
    if (node.kind === 'directory') yield* filesOf(node, `${path}/${name}`);
    else
      yield [
        `${path}/${name}`,
        Buffer.from(node.content.read(0, node.content.size)).toString('latin1'),
      ];
  }
}
