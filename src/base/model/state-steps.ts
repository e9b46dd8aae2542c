const MIB = 1024 ** 2;

/**
 * Something that a node does to one kind of state when memory runs short. It needs both: all state is
 * above the share `full` of the budget, and that kind is above the share `own` and `minBytes`. A
 * smaller kind is not why the node is full, so a backlog of jobs locks no producer or group out.
 */
export interface StateStep {
  readonly full: number;
  readonly own: number;
  readonly minBytes: number;
}

type StepName =
  | 'refuseProducerIds'
  | 'refuseEntries'
  | 'refuseProducers'
  | 'refuseClients'
  | 'refuseTransactions'
  | 'stopLargeGroups'
  | 'parkProducers'
  | 'stopSmallGroups'
  | 'leaveShardsUnloaded';

/** In the order in which a filling node reaches them. Queues stop earlier: see `QueueMemory`. */
export const STATE_STEPS: Readonly<Record<StepName, StateStep>> = {
  /** First, so that a producer which has an id can still reach its other partitions. */
  refuseProducerIds: { full: 0.95, own: 0.1, minBytes: MIB },
  /** New groups, transactional ids, scheduled records and share sessions. */
  refuseEntries: { full: 1, own: 0.02, minBytes: MIB / 4 },
  refuseProducers: { full: 1, own: 0.125, minBytes: MIB },
  /** New streams, and positions of readers. Both are how backlogs shrink, so they need a large share. */
  refuseClients: { full: 1, own: 0.25, minBytes: 32 * MIB },
  /** For the memory of aborted transactions, which only retention frees. */
  refuseTransactions: { full: 1.1, own: 0.25, minBytes: 4 * MIB },
  /** They get no offsets for more partitions. A consumer that cannot commit may later skip records. */
  stopLargeGroups: { full: 1.1, own: 0.04, minBytes: MIB / 4 },
  /** Only a follower or a start gets this far, as neither can refuse. */
  parkProducers: { full: 1.15, own: 0.25, minBytes: MIB },
  stopSmallGroups: { full: 1.18, own: 0.04, minBytes: MIB / 4 },
  /** Last, so that what has filled a node fits into it again. */
  leaveShardsUnloaded: { full: 1.2, own: 0.04, minBytes: MIB },
};

/** On a full node, a small queue or a topic with few scheduled records may grow up to this share. */
export const OVERDRAFT_SHARE = 1.1;
