import { delay } from '../../base/env/abortable.ts';
import type { Timers } from '../../base/env/ports.ts';
import { checkpointsOf, offsetIn } from './checkpoints.ts';
import type { Stored } from './fenced-store.ts';

const CHECK_MS = 1_000;

export interface RewindWatchDeps {
  readonly timers: Timers;
  readonly signal: AbortSignal;
  load(): Promise<Stored>;
  /** What this instance has loaded or committed last. Undefined during a commit. */
  own(): Stored | undefined;
}

/**
 * Resolves when the stored checkpoint is behind that of the active instance, as after a rewind or
 * a restore of the database. An instance that writes learns that from its compare-and-set, so this
 * loads the checkpoint only while the topics are quiet. Rejects when the signal aborts.
 */
export async function untilRewound({ timers, signal, load, own }: RewindWatchDeps): Promise<void> {
  for (;;) {
    const before = own();
    await delay(CHECK_MS, timers, signal);
    if (before?.checkpoint === undefined || own() !== before) continue;
    // The next check makes up for one that fails.
    const { checkpoint } = await load().catch(() => before);
    const isBehind = checkpointsOf(before.checkpoint).some(({ topic, offsets }) =>
      offsets.some((offset, partition) => {
        const stored = checkpoint === undefined ? 0 : offsetIn(checkpoint, { topic, partition });
        return (stored ?? offset) < offset;
      }),
    );
    if (isBehind && own() === before) return;
  }
}
