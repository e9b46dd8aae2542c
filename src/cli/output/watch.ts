import { delay } from '../../base/env/abortable.ts';
import type { CommandContext } from '../command-context.ts';

export interface WatchOptions {
  readonly watch?: boolean;
  readonly json?: boolean;
}

const POLL_MS = 2_000;

/** Shows something once, or with `--watch` again and again until a signal. */
export async function showOrWatch(
  { watch, json }: WatchOptions,
  { output, signal, env }: CommandContext,
  show: () => Promise<void>,
): Promise<void> {
  for (;;) {
    await show();
    if (!watch) return;
    await delay(POLL_MS, env.timers, signal);
    if (!json) await output.write('\n');
  }
}
