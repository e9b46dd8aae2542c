import { sleep } from './clock.ts';

/** Waits until `count` is 0. Otherwise it throws the count, followed by `what`. */
export async function untilNone(
  what: string,
  count: () => number | Promise<number>,
  maxWaitMs: number,
): Promise<void> {
  for (const giveUpMs = performance.now() + maxWaitMs; ; await sleep(20)) {
    const left = await count();
    if (left === 0) return;
    if (performance.now() > giveUpMs) throw new Error(`${left} ${what} within ${maxWaitMs} ms`);
  }
}
