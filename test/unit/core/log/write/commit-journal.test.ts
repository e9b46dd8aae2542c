import { describe, expect, it } from 'vitest';
import { offset } from '../../../../../src/base/model/ids.ts';
import { DiskHealth } from '../../../../../src/core/log/disk/disk-health.ts';
import { StallWatch } from '../../../../../src/core/log/disk/stall-watch.ts';
import type { JournalEntry } from '../../../../../src/core/log/format/journal-format.ts';
import { readJournal } from '../../../../../src/core/log/recovery/journal-replay.ts';
import {
  CommitJournal,
  type JournalUser,
} from '../../../../../src/core/log/write/commit-journal.ts';
import { simulatedEnv } from '../../../../simulation/env/simulated-env.ts';
import { orders } from '../log-world.ts';

const entry = (partition: number, bytes: number, position = 0): JournalEntry => ({
  kind: 'write',
  topicId: orders,
  partition,
  segmentBase: offset(0),
  position,
  chunks: [new Uint8Array(bytes).fill(partition)],
  bytes,
});

/** A log that is settled when it is told so. */
class User implements JournalUser {
  isAsked = false;
  readonly #settled = Promise.withResolvers<void>();

  settleJournal(): Promise<void> {
    this.isAsked = true;
    return this.#settled.promise;
  }

  settle(): void {
    this.#settled.resolve();
  }
}

function world(maxBytes = 1_000_000) {
  const machine = simulatedEnv({ seed: 1 });
  const { env, scheduler } = machine;
  const failures: Error[] = [];
  const health = new DiskHealth((error) => failures.push(error));
  let commits = 0;
  const hooks = { savePoint: async (): Promise<void> => {} };
  const stalls: number[] = [];
  const shortages: boolean[] = [];
  const watch = new StallWatch(env.timers, 100, (ms) => stalls.push(ms));
  const deps = { ...env, health, stalls: watch };
  const journal = new CommitJournal({ directory: '.', maxBytes }, deps, {
    onCommit: () => commits++,
    savePoint: () => hooks.savePoint(),
    onShortDisk: (isShort) => shortages.push(isShort),
  });
  return {
    machine,
    journal,
    hooks,
    wait: (ms = 100) => scheduler.run(scheduler.nowMs + ms),
    failures,
    stalls,
    shortages,
    commits: () => commits,
    run: <T>(promise: Promise<T>) => scheduler.complete(promise),
    parts: () => scheduler.complete(env.files.list('.')),
    /** What a new process finds. */
    found: () => scheduler.complete(readJournal(machine.env.files, '.', journal.point)),
  };
}

const texts = (writes: readonly { readonly bytes: number; readonly position: number }[]) =>
  writes.map(({ bytes, position }) => `${bytes} at ${position}`);

describe('the commit journal', () => {
  it('commits what many ask for in a turn at once, and what comes meanwhile next', async () => {
    const { journal, run, commits, found, machine } = world();
    const first = [1, 2, 3].map((partition) => journal.append(new User(), entry(partition, 10)));
    await run(Promise.all(first));
    expect(commits()).toBe(1);
    await run(Promise.all([journal.append(new User(), entry(1, 5, 10))]));
    expect(commits()).toBe(2);
    machine.crash('power');
    machine.restart();
    const journaled = await found();
    expect(texts(journaled.writesOf({ topicId: orders, partition: 1 }))).toEqual([
      '10 at 0',
      '5 at 10',
    ]);
    expect(journaled.nextNumber).toBe(2);
  });

  it('begins a new part when one is full, settles its logs, and removes it', async () => {
    const { journal, run, parts, machine, wait } = world(1000);
    const [a, b] = [new User(), new User()];
    await run(journal.append(a, entry(1, 600)));
    await wait();
    await run(journal.append(b, entry(2, 50)));
    expect([a.isAsked, b.isAsked]).toEqual([true, false]);
    expect(await parts()).toHaveLength(2);
    expect([journal.holds(a), journal.holds(b)]).toEqual([true, true]);
    a.settle();
    await machine.scheduler.run(machine.scheduler.nowMs + 100);
    expect(await parts()).toEqual(['commit-journal.00000000000000000002']);
    expect([journal.holds(a), journal.holds(b)]).toEqual([false, true]);
  });

  it('has no room while one part is being settled and the other is full', async () => {
    const { journal, run, machine, wait } = world(1000);
    const [a, b] = [new User(), new User()];
    await run(journal.append(a, entry(1, 600)));
    await wait();
    expect(journal.hasCapacity).toBe(true);
    await run(journal.append(b, entry(2, 600)));
    expect(journal.hasCapacity).toBe(false);
    a.settle();
    await machine.scheduler.run(machine.scheduler.nowMs + 100);
    expect(journal.hasCapacity).toBe(true);
  });

  it('never lets a log be forgotten that comes while the part before ends', async () => {
    const { journal, run, machine } = world(1000);
    const [a, b, c] = [new User(), new User(), new User()];
    await run(journal.append(a, entry(1, 600)));
    await run(journal.append(b, entry(2, 600)));
    const late = journal.append(c, entry(3, 10));
    a.settle();
    await run(late);
    await machine.scheduler.run(machine.scheduler.nowMs + 100);
    b.settle();
    await machine.scheduler.run(machine.scheduler.nowMs + 100);
    expect(c.isAsked || journal.holds(c)).toBe(true);
  });

  it('knows no more of a log what was there before it was declared void', async () => {
    const { journal, run, found, machine } = world();
    const user = new User();
    await run(journal.append(user, entry(1, 10)));
    await run(journal.append(user, { kind: 'void', topicId: orders, partition: 1 }));
    await run(journal.append(user, entry(1, 3)));
    machine.crash('power');
    machine.restart();
    const journaled = await found();
    expect(texts(journaled.writesOf({ topicId: orders, partition: 1 }))).toEqual(['3 at 0']);
  });

  it('makes most small commits without a new file size, and writes no zeros for large ones', async () => {
    const { journal, run, parts, machine } = world(100_000_000);
    const user = new User();
    const sizes = new Set<number>();
    const commit = async (bytes: number) => {
      await run(journal.append(user, entry(1, bytes)));
      return (await run(machine.env.files.stat((await parts())[0]!)))!.size;
    };
    for (let n = 0; n < 500; n++) sizes.add(await commit(100));
    expect(sizes.size).toBeLessThan(12);
    expect(Math.max(...sizes)).toBeLessThanOrEqual(2 * journal.point.position + 8);
    expect(await commit(200_000)).toBe(journal.point.position + 8);
  });

  it('ends the part of a single log long before its size limit', async () => {
    const { journal, run, wait } = world(100_000_000);
    const [a, b] = [new User(), new User()];
    await run(journal.append(a, entry(1, 1_500_000)));
    await run(journal.append(b, entry(2, 1_500_000)));
    await wait();
    expect(a.isAsked).toBe(false);
    await run(journal.append(a, entry(1, 1_500_000)));
    await wait();
    expect(a.isAsked).toBe(true);
  });

  it('writes to a part only when the checkpoints name it, and to the full one meanwhile', async () => {
    const { journal, run, hooks, wait, commits } = world(1000);
    let saved = Promise.withResolvers<void>();
    hooks.savePoint = () => saved.promise;
    const first = journal.append(new User(), entry(1, 500));
    await wait();
    expect([commits(), journal.point]).toEqual([0, { part: 1, position: 0, parts: [1] }]);
    saved.resolve();
    saved = Promise.withResolvers<void>();
    await run(first);
    await wait();
    await run(journal.append(new User(), entry(1, 10)));
    expect(journal.point).toMatchObject({ part: 1, parts: [1, 2] });
    saved.resolve();
    await wait();
    await run(journal.append(new User(), entry(1, 10)));
    expect(journal.point).toMatchObject({ part: 2, parts: [1, 2] });
  });

  it('keeps one empty part when it has had no commit for long', async () => {
    const { journal, run, parts, wait } = world();
    const user = new User();
    user.settle();
    await run(journal.append(user, entry(1, 10)));
    await wait(3_600_000);
    await run(journal.release());
    expect([await parts(), journal.heldBytes]).toEqual([
      ['commit-journal.00000000000000000002'],
      0,
    ]);
  });

  it('releases the newer part of a log while the older one is being settled', async () => {
    const { journal, run, wait } = world(1000);
    const [slow, user] = [new User(), new User()];
    user.settle();
    await run(journal.append(slow, entry(1, 600)));
    await wait();
    await run(journal.append(user, entry(2, 10)));
    const released = journal.release(user);
    await wait();
    slow.settle();
    await run(released);
    expect(journal.holds(user)).toBe(false);
  });

  it('does not call a part released that a failure has kept', async () => {
    const { journal, machine, run } = world();
    const user = new User();
    user.settle();
    await run(journal.append(user, entry(1, 10)));
    machine.disk.plan({ operation: 'syncDirectory', code: 'EIO' });
    await expect(run(journal.release(user))).rejects.toThrow('out of service');
  });

  it.each(['release', 'clear'] as const)('misses no removed part at a %s', async (step) => {
    const { journal, machine, run, parts, failures } = world();
    const user = new User();
    user.settle();
    await run(journal.append(user, entry(1, 10)));
    await run(machine.env.files.removeFile((await parts())[0]!));
    await run(journal[step]());
    expect([failures, journal.holds(user)]).toEqual([[], false]);
  });

  it('reports a short disk once, although its own space comes and goes', () => {
    const { journal, shortages } = world(1000);
    for (const spareBytes of [2000, 1999, 1500, 2500, 1999]) journal.fitInto(spareBytes);
    expect(shortages).toEqual([true]);
    for (const spareBytes of [3000, 2000]) journal.fitInto(spareBytes);
    expect(shortages).toEqual([true, false]);
  });

  it('is gone after a clean stop', async () => {
    const { journal, run, parts } = world();
    await run(journal.append(new User(), entry(1, 10)));
    await run(journal.clear());
    expect(await parts()).toEqual([]);
  });

  it('reports a commit that hangs, once for all that wait for it', async () => {
    const { journal, machine, stalls } = world();
    machine.disk.plan({ operation: 'sync', path: /commit-journal/, isStuck: true });
    for (const partition of [1, 2]) void journal.append(new User(), entry(partition, 10));
    await machine.scheduler.run(machine.scheduler.nowMs + 1000);
    expect(stalls).toEqual([100]);
  });

  it('takes the directory out of service when it cannot be written', async () => {
    const { journal, run, failures, machine } = world();
    machine.disk.plan({ operation: 'sync', path: /commit-journal/, code: 'EIO' });
    await expect(run(journal.append(new User(), entry(1, 10)))).rejects.toThrow('EIO');
    expect(failures).toHaveLength(1);
    await expect(run(journal.append(new User(), entry(1, 10)))).rejects.toThrow('EIO');
  });
});

// A redrive deleted dead letters, and the journal of the quiet broker kept their erased events.
it.each([0, 1_000])(
  'removes an old part that a log still needs (a commit every %i ms)',
  async (everyMs) => {
    const { machine, journal, run, parts } = world();
    const { scheduler } = machine;
    const user = new User();
    user.settle();
    await run(journal.append(user, entry(0, 10)));
    const [first] = await parts();
    const passTo = async (ms: number): Promise<void> => {
      while (everyMs > 0 && scheduler.nowMs < ms) {
        await run(journal.append(user, entry(0, 10)));
        await scheduler.run(scheduler.nowMs + everyMs);
      }
      await scheduler.run(ms);
    };
    await passTo(4 * 60_000);
    expect([user.isAsked, await parts()]).toEqual([false, [first]]);
    await passTo(6 * 60_000);
    expect(user.isAsked).toBe(true);
    expect(await parts()).not.toContain(first);
  },
);
