/** The watchers are told after so many bytes. */
const STEP_BYTES = 4 * 1024 * 1024;

/**
 * Told when it is time to look for dead buffers, with the size of a buffer that is about to be made.
 * A timer would come too late: one turn of the event loop can leave more garbage than a process holds.
 */
export const garbageWatchers: Set<(comingBytes: number) => void> = new Set();

let untoldBytes = 0;

/** Buffers of this size are no longer needed, or soon will not be. Hot path. */
export function noteGarbage(bytes: number): void {
  untoldBytes += bytes;
}

/** Call it before making buffers. Earlier ones have died by then, and new ones would survive. Hot path. */
export function makeRoom(comingBytes = 0): void {
  if (untoldBytes + comingBytes < STEP_BYTES) return;
  untoldBytes = 0;
  for (const watcher of garbageWatchers) watcher(comingBytes);
}
