import type { NodeId } from '../../../base/model/ids.ts';

/**
 * The advice, in all messages, for a node that comes without the data directory that the cluster
 * knows.
 */
export const lostDisk = (id: NodeId): string =>
  `start node ${id} with the data directory that it had when it stopped; if that is lost, run "varve broker replace ${id}" and start the node with an empty folder`;
