/** The metadata of a database projection's offsets. An ordinary group may have such a name, too. */
export const PROJECTION_MARK = 'projection';
export const PROJECTION_SUFFIX = '.projection';

/** Whether a group's offsets only mirror a checkpoint in a database. No member reads from them. */
export const isMirror = (
  groupId: string,
  offsets: readonly { readonly metadata: string }[],
): boolean =>
  groupId.endsWith(PROJECTION_SUFFIX) &&
  offsets.some(({ metadata }) => metadata === PROJECTION_MARK);
