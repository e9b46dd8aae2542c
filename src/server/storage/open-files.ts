/** The handles reserved for metadata, indexes, the journal and listening sockets. */
const OTHER_FILES = 128;
const FEWEST_WRITERS = 16;

/**
 * The most files that a process may have open, from the text of `/proc/self/limits`; undefined if
 * it does not say.
 */
export function openFileLimit(limits: string): number | undefined {
  const text = /^Max open files\s+(\d+)/m.exec(limits)?.[1];
  return text === undefined ? undefined : Number(text);
}

/**
 * How many partitions may keep a file open for writing, and one for reading. Half of the process's
 * handles are left for connections.
 */
export function writersWithin(
  limit: number,
  wanted: { readonly openWritersMax: number; readonly openSegmentsMax: number },
): number {
  const free = limit - wanted.openSegmentsMax - OTHER_FILES;
  return Math.min(wanted.openWritersMax, Math.max(FEWEST_WRITERS, Math.floor(free / 4)));
}
