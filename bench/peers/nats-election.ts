import { sleep } from '../load/clock.ts';

const ELECTION_MS = 30_000;

/**
 * Repeats `work` until it succeeds: a new cluster refuses requests until it has chosen its leaders.
 */
export async function whenElected(work: () => Promise<unknown>): Promise<void> {
  for (const giveUpMs = Date.now() + ELECTION_MS; ; await sleep(100)) {
    try {
      await work();
      return;
    } catch (error) {
      if (Date.now() > giveUpMs) throw error;
    }
  }
}
