/** The topic settings by which `varve events copy` describes a copy of an event store. */
export const COPY_SOURCE = 'copy.source';
export const COPY_INCOMPLETE = 'copy.incomplete';
export const COPY_CUTOVER = 'copy.cutover';

/** Whether this value of `allowed.writes` keeps new events out of a store, as after its copy. */
export const closesStore = (allowedWrites: string | undefined): boolean =>
  allowedWrites === 'none' || allowedWrites === 'erasures';

/** Why a reader that wants the present state of a store is refused. */
export const movedText = (store: string, copy: string): string =>
  `event store ${store} has moved to ${copy}, so its events are out of date; use ${copy}. To see the old events, use a consumer with \`until: 'end'\` (--until-end). To go back to it, set allowed.writes=appends`;

/** Where a copy took the place of its source. Both have the same events before these offsets. */
export interface Cutover {
  /** By partition of the source; 0 for one without events. */
  readonly sourceEnds: readonly number[];
  /** By partition of the copy. */
  readonly ends: readonly number[];
}

export const formatCutover = ({ sourceEnds, ends }: Cutover): string => `${sourceEnds}/${ends}`;

export function parseCutover(text = ''): Cutover | undefined {
  if (!/^\d{1,15}(,\d{1,15})*\/\d{1,15}(,\d{1,15})*$/.test(text)) return undefined;
  const [sourceEnds, ends] = text.split('/').map((list) => list.split(',').map(Number));
  return { sourceEnds: sourceEnds!, ends: ends! };
}

/** A restore to an earlier time has fewer events, and gives their offsets to new ones. */
export const clampEnds = (ends: readonly number[], restored: readonly number[] = []): number[] =>
  ends.map((end, at) => Math.min(end, restored[at] ?? end));

interface Identity {
  readonly topicId: string;
  readonly restore?: { readonly origins: readonly { readonly topicId: string }[] } | undefined;
}

/** The topics that a `copy.source` stands for: the original, or else those restored from it. */
export function sourcesAmong<T extends Identity>(
  topics: readonly T[],
  id: string | undefined,
): T[] {
  if (!id) return [];
  const original = topics.find(({ topicId }) => topicId === id);
  if (original) return [original];
  return topics.filter(({ restore }) => restore?.origins.some(({ topicId }) => topicId === id));
}

/** Why a copy cannot be copied again yet. */
export const unmovedText = (reader: string, store: string, advice: string): string =>
  `${store} is itself a copy, and ${reader} has not finished moving to it, so it could repeat or miss events in the next copy; first ${advice}. If no queue or group is to move to ${store} any more, run "varve topic alter ${store} --unset ${COPY_CUTOVER}"`;
