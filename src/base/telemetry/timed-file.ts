import type { Clock, File, OpenMode } from '../env/ports.ts';
import type { Histogram } from './metrics.ts';

/**
 * Wraps a file so that `seconds` observes each successful fsync, and each write that includes one.
 */
export function timedFile(file: File, mode: OpenMode, clock: Clock, seconds: Histogram): File {
  const timed = async (sync: () => Promise<void>): Promise<void> => {
    const beganMs = clock.monotonicMs();
    await sync();
    seconds.observe((clock.monotonicMs() - beganMs) / 1000);
  };
  return {
    path: file.path,
    write: (position, buffers) =>
      mode === 'write-through'
        ? timed(() => file.write(position, buffers))
        : file.write(position, buffers),
    read: (position, length, into) => file.read(position, length, into),
    size: () => file.size(),
    truncate: (size) => file.truncate(size),
    close: () => file.close(),
    sync: () => timed(() => file.sync()),
  };
}
