import type { PartitionId } from '../../../base/model/ids.ts';

/** Backups use other folders, so both can share a place. */
export const TOP = 'tiers/';

export const CLAIMS: string = `${TOP}owner/`;

export const topicFolder = (topicId: string): string => `${TOP}${topicId}/`;

export const partitionFolder = ({ topicId, partition }: PartitionId): string =>
  `${topicFolder(topicId)}${partition}/`;

export const descriptionFolder = (topicId: string): string => `${topicFolder(topicId)}about/`;

export type ObjectKind = 'chunk' | 'page' | 'root' | 'claim' | 'topic';

/** How a name begins. Names sort by their numbers. */
export const numberText = (number: number): string => String(number).padStart(12, '0');

/**
 * No name is used twice, so no object ever changes.
 *
 * @param number a revision, or a generation
 * @param stamp the leader epoch of a root's writer, or the metadata position of a description
 */
export const objectName = (number: number, id: string, kind: ObjectKind, stamp?: number): string =>
  `${numberText(number)}-${id}${stamp === undefined ? '' : `.${stamp}`}.${kind}`;

export function stampIn(name: string): number | undefined {
  const [, stamp] = /^[\w-]+\.(\d+)\./.exec(name) ?? [];
  return stamp === undefined ? undefined : Number(stamp);
}

/**
 * The number in the name of an object or of its temporary file. NaN for a name that is not ours.
 */
export const numberIn = (name: string): number => Number(/^(\d{12})-[\w-]{22}\./.exec(name)?.[1]);

export const isKind = (name: string, kind: ObjectKind): boolean =>
  name.endsWith(`.${kind}`) && numberIn(name) > 0;
