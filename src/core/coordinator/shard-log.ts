/**
 * The log of an event-sourced shard: the quorum for the controller, a partition for the other
 * coordinators. Positions rise; an entry is all that one `append` was given, and it is committed
 * whole or not at all. The owner of the log and the runtime tells the runtime what is committed
 * (`CoordinatorRuntime.committedTo`), and when that will not be known any more (`retire`).
 */
export interface ShardLog<Encoded = Uint8Array> {
  /** Position that the next entry will have. */
  readonly nextPosition: number;
  /**
   * Appends one entry, synchronously; it is not safe before it is committed. Returns the position
   * after it. Throws, and appends nothing, if this node does not lead or the entry is too large.
   */
  append(records: readonly Encoded[]): number;
}

/**
 * Every coordinator reads its records before it stores them. A stored record that its reader
 * refuses would take the whole shard out of service at the next start or failover.
 *
 * @param reads is the reader of the next start. It refuses a record by returning false or throwing
 * @throws Error, which is unexpected, but no broken invariant: it fails one write, not the node
 */
export function checkReadable<Encoded>(
  records: readonly Encoded[],
  reads: (record: Encoded) => boolean,
): void {
  let cause: unknown = 'its format is unknown';
  try {
    if (records.every(reads)) return;
  } catch (error) {
    cause = error;
  }
  throw new Error(`nothing was stored, as a record could not be read again: ${cause}`, { cause });
}
