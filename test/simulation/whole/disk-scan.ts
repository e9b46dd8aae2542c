import type { FolderNode } from '../../../src/env/file-tree.ts';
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
      for (const entry of new Set(model.entriesIn(text))) {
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
  uploaded(company).flatMap(([, text]) => company.model.entriesIn(text));

/**
 * The orders that share a segment or a chunk with one that is not old yet. Retention deletes whole
 * ones, and a follower that catches up may put the records of weeks into one.
 */
export const besideYoungOrders = (company: Company): Entry[] =>
  [...company.world.cluster.nodes.values()]
    .flatMap(({ machine }) => [...filesOf(machine.disk.tree.root, '')])
    .filter(([path]) => path.includes(`/${ORDERS}-`) && path.endsWith('.log'))
    .concat(uploaded(company))
    .map(([, text]) => company.model.entriesIn(text))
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
