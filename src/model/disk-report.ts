/** What a broker tells the controller about its disk. */
export interface DiskReport {
  /** The median time of its latest small durable writes, in whole ms. */
  readonly latencyMs: number;
  /** Whether the broker refuses records for lack of space. */
  readonly isFull: boolean;
  /** Twice its reserve is free. */
  readonly hasSpace: boolean;
}
