import type { TopicId } from './ids.ts';

/** No name that a client can give to a topic has this character. */
const MARK = '~';
/** With the mark and an id, this makes the longest name that a topic can have. */
const MAX_PREFIX = 226;

/**
 * What a deleted topic and its folders are called until it is purged, so that its own name is free.
 */
export const hiddenName = (name: string, id: TopicId): string =>
  `${name.slice(0, MAX_PREFIX)}${MARK}${id}`;

export const isHiddenName = (name: string): boolean => name.includes(MARK);

export const topicIdIn = (hidden: string): TopicId =>
  hidden.slice(hidden.indexOf(MARK) + 1) as TopicId;
