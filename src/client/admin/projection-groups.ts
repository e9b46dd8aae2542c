import { isMirror, PROJECTION_SUFFIX } from '../../base/model/projection-mirror.ts';
import { VarveError } from '../errors.ts';

const asProjection: unique symbol = Symbol('asProjection');
/** Options for a projection that sets the offsets of its own group. */
export const AS_PROJECTION: object = { [asProjection]: true };
export const isAsProjection = (options: object): boolean => asProjection in options;

/** Such offsets only mirror a checkpoint, so a reset would report success and replay nothing. */
export function checkNoProjection(
  groupId: string,
  offsets: readonly { readonly metadata: string }[],
): void {
  if (!isMirror(groupId, offsets)) return;
  const name = JSON.stringify(groupId.slice(0, -PROJECTION_SUFFIX.length));
  throw new VarveError(
    'POLICY_VIOLATION',
    `group ${JSON.stringify(groupId)} only shows the lag of a database projection, whose checkpoint is in its database; move that with client.rewindProjection({ name: ${name}, store, to, undo })`,
  );
}
