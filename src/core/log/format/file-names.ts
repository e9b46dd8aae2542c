import {
  type Offset,
  offset,
  type PartitionId,
  type TopicId,
  type TopicPartition,
  topicId,
} from '../../../base/model/ids.ts';

/**
 * File names in a data directory and in the folder of a partition. In a partition folder they are
 * Kafka's, except for Varve's own snapshots.
 */
export const IDENTITY_FILE = 'identity.json';
export const CHECKPOINT_FILE = 'durable-marks';
/**
 * An operator gives up the commit journal by writing the name of its newest part into this file.
 * Releases up to 0.5.0 also listed truncated logs there. Those lines mean nothing, as every replica
 * is checked after a crash.
 */
export const TRUNCATED_TAILS_FILE = 'cut-tails';
export const PROBE_FILE = 'disk-probe';
export const TOPIC_ID_FILE = 'partition.metadata';
export const EPOCHS_FILE = 'leader-epoch-checkpoint';

const JOURNAL_PREFIX = 'commit-journal.';

/** The name of a part of the commit journal. */
export const journalFile = (number: number): string =>
  `${JOURNAL_PREFIX}${String(number).padStart(20, '0')}`;

/** The number in a name that `journalFile` makes; `undefined` for any other name. */
export function parseJournalFile(name: string): number | undefined {
  const number = Number(name.slice(JOURNAL_PREFIX.length));
  return Number.isSafeInteger(number) && name === journalFile(number) ? number : undefined;
}

/** The suffix of a file that is named after an offset. */
export type OffsetFileSuffix = `.${string}`;

/** `00000000000000000042.log` */
export const offsetFile = (at: Offset, suffix: OffsetFileSuffix): string =>
  `${String(at).padStart(20, '0')}${suffix}`;

/** The offset and suffix in a name that `offsetFile` makes; `undefined` for any other name. */
export function parseOffsetFile(
  name: string,
): { readonly at: Offset; readonly suffix: OffsetFileSuffix } | undefined {
  if (!/^\d{20}\.[a-z]+$/.test(name)) return undefined;
  const at = Number(name.slice(0, 20));
  if (!Number.isSafeInteger(at)) return undefined;
  return { at: offset(at), suffix: name.slice(20) as OffsetFileSuffix };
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

/** The offsets of a compacted segment that is to take the place of others; `to` is exclusive. */
export interface SwapRange {
  readonly from: Offset;
  readonly to: Offset;
}

/** `00000000000000000042-00000000000000000099.swap`. Kafka's name has only the first offset. */
export const swapName = ({ from, to }: SwapRange): string =>
  `${String(from).padStart(20, '0')}-${String(to).padStart(20, '0')}.swap`;

/** The offsets in a name that `swapName` makes; `undefined` for any other name. */
export function parseSwapName(name: string): SwapRange | undefined {
  const match = /^(\d{20})-(\d{20})\.swap$/.exec(name);
  const [from, to] = [Number(match?.[1]), Number(match?.[2])];
  if (!Number.isSafeInteger(from) || !Number.isSafeInteger(to)) return undefined;
  return { from: offset(from), to: offset(to) };
}

/** The kind of a folder in a data directory. */
export type FolderName =
  | { readonly kind: 'partition'; readonly topicPartition: TopicPartition }
  | { readonly kind: 'deleted' | 'stray'; readonly name: string }
  | { readonly kind: 'damaged'; readonly id: PartitionId };

/** Why a folder is renamed: its partition was deleted, is unknown, or is being copied again. */
export type Retirement = 'delete' | 'stray' | 'damaged';

/** Returns `undefined` if the name is not that of a partition folder. */
export function parseFolder(name: string): FolderName | undefined {
  const ended = /\.[A-Za-z0-9_-]{22}-(delete|stray)$/.exec(name);
  if (ended !== null) return { kind: ended[1] === 'delete' ? 'deleted' : 'stray', name };
  const damaged = /-(\d+)\.([A-Za-z0-9_-]{22})-damaged$/.exec(name);
  if (damaged !== null) {
    return {
      kind: 'damaged',
      id: { topicId: damaged[2] as TopicId, partition: Number(damaged[1]) },
    };
  }
  const match =
    /^([A-Za-z0-9._-]{1,249}|[A-Za-z0-9._-]{1,226}~[A-Za-z0-9_-]{22})-(0|[1-9]\d{0,8})$/.exec(name);
  if (match === null) return undefined;
  return {
    kind: 'partition',
    topicPartition: { topic: match[1]!, partition: Number(match[2]) },
  };
}

/** The longest file name on the usual file systems. Varve's names are ASCII. */
const MAX_NAME_BYTES = 255;

/**
 * The new name of a retired folder. A long topic name is shortened, as in Kafka. The partition and
 * the id keep the names distinct.
 */
export function retiredFolder(folder: string, id: TopicId, as: Retirement): string {
  const at = folder.lastIndexOf('-');
  const end = `${folder.slice(at)}.${id}-${as}`;
  return `${folder.slice(0, Math.min(at, MAX_NAME_BYTES - end.length))}${end}`;
}

/** The content of `partition.metadata`. */
export const formatTopicId = (id: TopicId): string => `version: 0\ntopic_id: ${id}\n`;

/** The topic id in the text of `partition.metadata`; `undefined` if it has none. */
export function parseTopicId(text: string): TopicId | undefined {
  const match = /^version: 0\ntopic_id: ([A-Za-z0-9_-]{22})\n?$/.exec(text);
  return match === null ? undefined : topicId(match[1]!);
}
