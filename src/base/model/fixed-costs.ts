/** What each of these takes of a node's heap for as long as it exists, in bytes. */
export const FIXED_BYTES = {
  /** Without records, with its part in replication. */
  replica: 7_000,
  /** What a new one must find room for: its first records, and their recovery after a kill. */
  admittedReplica: 13_000,
  /** On every broker, with its metrics and the metadata of its two topics. */
  queue: 32_000,
  /** One partition of a queue at its leader, also while it rests. */
  ledPartition: 500,
  /** The same at the coordinator. */
  storedPartition: 450,
  /** Of a client, while it is idle. */
  connection: 7_000,
  /** One partition that a streaming fetch reads. */
  position: 500,
  /** A topic that a member or a group subscribes to by name. */
  subscribedName: 60,
  /** A long poll for one key. */
  keyWait: 5_000,
} as const;

const MIB = 1024 ** 2;

/** The share of the budget that idle queues may take, and the least that every node can spare. */
const QUEUES = { share: 0.55, minBytes: MIB };
const MIN_BYTES = 4 * MIB;
/** For replicas and queues together. The rest is for connections and all that grows. */
const ADMITTED_SHARE = 0.85;
/** A node opens its logs up to this share, so that somewhat less memory than before will do. */
const OPENING_SHARE = 1.3;

/** @param partitions those of queues that the node leads and stores */
export const queueBytesOf = (queues: number, partitions: number): number =>
  queues * FIXED_BYTES.queue +
  partitions * (FIXED_BYTES.ledPartition + FIXED_BYTES.storedPartition);

/** @param limitBytes here and below: the node's budget in the heap */
export const queuesFit = (queueBytes: number, limitBytes: number): boolean =>
  queueBytes <= Math.max(QUEUES.minBytes, QUEUES.share * limitBytes);

/** How many replicas a node may be given beside its queues. */
export const mostReplicas = (queueBytes: number, limitBytes: number): number =>
  Math.floor(
    (Math.max(MIN_BYTES, ADMITTED_SHARE * limitBytes) - queueBytes) / FIXED_BYTES.admittedReplica,
  );

export const mostOpenedReplicas = (limitBytes: number): number =>
  Math.floor((OPENING_SHARE * Math.max(MIN_BYTES, limitBytes)) / FIXED_BYTES.replica);
