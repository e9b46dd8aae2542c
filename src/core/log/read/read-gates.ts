/** Runs reads, of which only some may be under way at a time. */
interface Gate {
  run<T>(read: () => Promise<T>): Promise<T>;
}

/** Reads of the bucket have a gate of their own, as they may hang. */
export interface ReadGates {
  readonly disk: Gate;
  readonly bucket: Gate;
}

export const readGates = (make: () => Gate): ReadGates => ({ disk: make(), bucket: make() });
