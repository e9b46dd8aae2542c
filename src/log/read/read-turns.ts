/** Runs reads, of which only some may be under way at a time. */
interface Turns {
  run<T>(read: () => Promise<T>): Promise<T>;
}

/** Reads of the bucket take turns only among themselves, as they may hang. */
export interface ReadTurns {
  readonly disk: Turns;
  readonly bucket: Turns;
}

export const readTurns = (make: () => Turns): ReadTurns => ({ disk: make(), bucket: make() });
