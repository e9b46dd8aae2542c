import { VarveError } from '../errors.ts';

/** The metadata of a database projection's offsets. An ordinary group may have such a name, too. */
export const PROJECTION_MARK = 'projection';

const SUFFIX = '.projection';
const asProjection: unique symbol = Symbol('asProjection');
/** Options for a projection that sets the offsets of its own group. */
export const AS_PROJECTION: object = { [asProjection]: true };

/** Such offsets only mirror a checkpoint, so a reset would report success and replay nothing. */
export function checkNoProjection(
  groupId: string,
  offsets: readonly { readonly metadata: string }[],
  options: object,
): void {
  const isMarked = offsets.some(({ metadata }) => metadata === PROJECTION_MARK);
  if (!isMarked || !groupId.endsWith(SUFFIX) || asProjection in options) return;
  const name = JSON.stringify(groupId.slice(0, -SUFFIX.length));
  throw new VarveError(
    'POLICY_VIOLATION',
    `group ${JSON.stringify(groupId)} only shows the lag of a database projection, whose checkpoint is in its database; move that with client.rewindProjection({ name: ${name}, store, to, undo })`,
  );
}
