/** Both are missing if the size is not known. */
export interface DiskSize {
  readonly totalBytes?: number | undefined;
  readonly freeBytes?: number | undefined;
}

export const diskSizeOf = ({ totalBytes, freeBytes }: DiskSize): DiskSize =>
  Number.isSafeInteger(totalBytes) && Number.isSafeInteger(freeBytes)
    ? { totalBytes, freeBytes }
    : {};

/** What a broker tells the controller about its disk. */
export interface DiskReport extends DiskSize {
  /** The median time of its latest small durable writes, in whole ms. */
  readonly latencyMs: number;
  /** Whether the broker refuses records for lack of space. */
  readonly isFull: boolean;
  /** Twice its reserve is free. */
  readonly hasSpace: boolean;
}
