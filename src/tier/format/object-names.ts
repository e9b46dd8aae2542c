import type { PartitionId } from '../../model/ids.ts';

/** Backups use other folders, so both can share a place. */
const TOP = 'tiers/';

export const CLAIMS: string = `${TOP}owner/`;

export const topicFolder = (topicId: string): string => `${TOP}${topicId}/`;

export const partitionFolder = ({ topicId, partition }: PartitionId): string =>
  `${topicFolder(topicId)}${partition}/`;

export type ObjectKind = 'chunk' | 'page' | 'root' | 'claim';

/** No name is used twice, so no object ever changes. `number` is a revision, or a generation. */
export const objectName = (number: number, id: string, kind: ObjectKind): string =>
  `${String(number).padStart(12, '0')}-${id}.${kind}`;

/**
 * The number in the name of an object or of its temporary file. NaN for a name that is not ours.
 */
export const numberIn = (name: string): number => Number(/^(\d{12})-[\w-]{22}\./.exec(name)?.[1]);

export const isKind = (name: string, kind: ObjectKind): boolean =>
  name.endsWith(`.${kind}`) && numberIn(name) > 0;
