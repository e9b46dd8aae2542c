import type { Clock, File } from '../env/ports.ts';
import type { Histogram } from './metrics.ts';

/** Wraps a file so that `seconds` observes each successful fsync. */
export const timedFile = (file: File, clock: Clock, seconds: Histogram): File => ({
  path: file.path,
  write: (position, buffers) => file.write(position, buffers),
  read: (position, length, into) => file.read(position, length, into),
  size: () => file.size(),
  truncate: (size) => file.truncate(size),
  close: () => file.close(),
  async sync() {
    const beganMs = clock.monotonicMs();
    await file.sync();
    seconds.observe((clock.monotonicMs() - beganMs) / 1000);
  },
});
