/** The table in which the entities of an event store keep their snapshots. */
export const snapshotTableOf = (store: string): string => `${store}.snapshots`;

/**
 * The value that replaces an erased snapshot. A deletion would not do: a slow writer may expect no
 * version.
 */
export const EMPTY_SNAPSHOT = '{}';

/** Reads the store and the version from the start of a snapshot. Undefined for any other value. */
export function snapshotHead(value: Uint8Array): { topicId: string; version: number } | undefined {
  const text = String.fromCharCode(...value.subarray(0, 100));
  const match = /^\{"topicId":"([\w-]{22})","schema":\d+,"version":(\d+),/.exec(text);
  return match === null ? undefined : { topicId: match[1]!, version: Number(match[2]) };
}

/**
 * The settings that a table of snapshots takes from its store. A snapshot has the data of its
 * events, so it needs as much space, and an erasure must reach it as soon.
 */
export const INHERITED_SETTINGS: readonly string[] = ['max.compaction.lag.ms', 'max.message.bytes'];
