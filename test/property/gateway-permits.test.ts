import * as fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import { Sessions } from '../../src/api/gateway/sessions.ts';
import { partsOf } from '../../src/client/client.ts';
import { FetchConnection } from '../../src/client/consumer/fetch-connection.ts';
import { effort } from '../support/effort.ts';
import { firstSeed } from '../support/property-seed.ts';
import { gatewayWorld, numbers } from '../unit/api/gateway/gateway-world.ts';

const NEVER = Number.POSITIVE_INFINITY;
const ROUNDS = 5;

const stories = fc.record({
  /** How late the answers of each leader are. */
  delaysMs: fc.tuple(
    fc.constantFrom(0, 5, 300),
    fc.constantFrom(0, 5, 300, 900),
    fc.constantFrom(0, 5, 900, NEVER),
  ),
  hasBacklog: fc.array(fc.constantFrom(true, true, false), { minLength: 2, maxLength: 7 }),
  hasQuota: fc.boolean(),
  waitMs: fc.constantFrom(1, 20_000),
  /** The calls after which the node drops the records, over and over. */
  drops: fc.array(fc.constantFrom(true, true, false), { maxLength: 4 }).map((it) => [true, ...it]),
});

/** The quota frees the leaders in the same order each time. */
const inLockstep = {
  delaysMs: [300, 5, 0],
  hasBacklog: [false, true, true],
  hasQuota: true,
  waitMs: 1,
  drops: [true, false],
};

test.for([inLockstep, ...(await fc.sample(stories, { seed: firstSeed, numRuns: effort(60, 8) }))])(
  'between drops, each partition of a living leader gets its turn, and its records in order: %j',
  async ({ delaysMs, hasBacklog, hasQuota, waitMs, drops }) => {
    const { ask, run, pass, admin, root, env, elapsedMs } = await gatewayWorld(hasBacklog.length);
    const { partitions } = await run(partsOf(root).metadata.load('t', { timeoutMs: 1_000 }));
    const filled = [...hasBacklog.keys()].filter((partition) => hasBacklog[partition]);
    const value = Buffer.alloc(1_000);
    for (const partition of [...filled, ...filled])
      await ask('send', { records: Array(200).fill({ value, partition }) });
    if (hasQuota) await run(admin.setQuota({ user: 'root' }, { consumerByteRate: 50_000 }));
    const { onMessage } = FetchConnection.prototype;
    using _ = vi.spyOn(FetchConnection.prototype, 'onMessage').mockImplementation(function (sent) {
      const delayMs = delaysMs[this.nodeId - 1];
      if (delayMs !== NEVER) env.timers.after(delayMs, () => onMessage.call(this, sent));
    });
    using touch = vi.spyOn(Sessions.prototype, 'touch');
    const living = filled.filter((at) => delaysMs[partitions[at].leaderId - 1] !== NEVER);
    const offsets = new Map(living.map((partition) => [partition, 0]));
    const served: number[] = [];
    let cursor = '';
    for (let call = 0; served.length < ROUNDS * living.length; call++) {
      const startMs = elapsedMs();
      let records = [];
      while (records.length === 0) {
        ({ cursor, records } = await ask('consume', { node: 1, cursor, limit: 1, waitMs }));
        if (records.length === 0) await pass(400);
        expect(elapsedMs() - startMs).toBeLessThan(hasQuota ? 60_000 : 6_000);
      }
      const [{ partition, offset }] = records;
      expect(offset).toBe(offsets.get(partition));
      offsets.set(partition, offset + 1);
      if (drops.at((call % drops.length) - 1)) served.push(partition);
      // A near leader is not held back for a far one, so the far one needs time to announce.
      await pass(1_000);
      if (drops[call % drops.length]) touch.mock.lastCall[0].dropRecords();
    }
    // A partition may be the first of one round and the last of the next.
    const span = (hasQuota ? 3 : 2) * living.length;
    for (const from of numbers(served.length - span + 1).map(Number))
      expect(new Set(served.slice(from, from + span)), `${served}`).toEqual(new Set(living));
  },
);
