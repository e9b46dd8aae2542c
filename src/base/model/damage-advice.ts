/**
 * The advice of every start-up error about a damaged data directory. In a cluster only a
 * replacement is safe. A copy or a repair by hand lacks votes and records that the other nodes count
 * on, whereas `varve broker replace` is refused if it would lose a record.
 */
const REPLACE =
  'In a cluster, replace this node, and never restore its snapshot: run "varve broker replace NODE-ID", move its data directory aside, and start it with an empty one';

export const RESTORE_ALONE =
  'A node that has no others goes back to a copy of its whole data directory, or starts with an empty one for "varve backup restore"; newer records are lost';

/** For lost metadata, without which the logs are of no use. */
export const REPLACE_OR_RESTORE: string = `${REPLACE}. ${RESTORE_ALONE}`;

/** @param repair gets the node to start with its directory, at the price that it names */
export const replaceOrRepair = (repair: string): string =>
  `${REPLACE}. Only if it has no others, or they cannot replace it, ${repair}`;
