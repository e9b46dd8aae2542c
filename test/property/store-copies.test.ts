import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { outcomesOf } from '../../src/client/admin/failed-items.ts';
import { VarveError } from '../../src/client/errors.ts';
import { deletionImpacts } from '../../src/tools/operations/assess-impact.ts';
import { anotherClient } from '../support/client-world.ts';
import { storeActions } from '../support/copy-world.ts';
import { effort } from '../support/effort.ts';
import { type LogLine, recordingLogger } from '../support/recording-logger.ts';
import { backupWorld, MemoryStore } from '../unit/features/backup/backup-world.ts';
import { startFollower } from '../unit/features/backup/standby/two-sites.ts';

const STORES = ['a', 'b', 'c', 'd'];
const STEPS = `append append append copy copy copyOpen declare declare move move serve serve serve
  reset remove delete undelete purge restart rollback failOver failOver follow recover`.split(
  /\s+/,
);
/** The number chooses a key or a store. */
const sequences = fc.array(fc.tuple(fc.constantFrom(...STEPS), fc.nat(11)), {
  minLength: 8,
  maxLength: 20,
  size: 'max',
});

/** Attempts at a chain of copies with a gap, a whole chain, resets, and restores. */
const EXAMPLES = [
  'copy append copy purge:1',
  'copy append copy purge purge copy',
  'copy copy declare:8 serve remove:1 reset',
  'copy append declare:8 serve reset',
  'copy append move append copy append move copy append reset',
  'copyOpen follow append copy append move failOver rollback',
  'copyOpen declare:8 append failOver copy',
].map((text) => [
  text
    .split(' ')
    .map((step) => step.split(':'))
    .map(([name, n = 0]) => [name, Number(n)]),
]);

/** An empty cluster. Its seed gives its topics their own ids. */
async function newSite(seed: number, backups: MemoryStore) {
  const settings = { 'offsets.topic.num.partitions': '1' };
  const world = await backupWorld({ seed, settings }, backups);
  const lines: LogLine[] = [];
  const client = await anotherClient(world, { logger: recordingLogger(lines) });
  const logged = () => lines.filter(({ level }) => level === 'warn').map(({ message }) => message);
  return { ...world, ...storeActions({ ...world, client }), client, admin: client.admin(), logged };
}

/** Plays the steps up to the first warning of lost or repeated events, which ends all promises. */
async function play(isQueue: boolean, sequence: [string, number][]): Promise<void> {
  let seed = 1;
  let world = await newSite(seed, new MemoryStore());
  let standby: typeof world | undefined;
  let { admin, client, cluster, run, pass } = world;
  await run(admin.createEventStore('a', { partitionCount: 2 }));
  const events: { value: string; store: string; isDue: boolean }[] = [];
  const [live, deleted] = [new Set(['a']), new Set<string>()];
  const history: string[] = [];
  let [head, subscribed, isWarned] = ['a', ['a'], false];
  let isHeadRestored = false;
  const stores = () => STORES.filter((name) => live.has(name));
  /** A service names the newest store, or its source. */
  const current = () =>
    stores().filter((name) => STORES.indexOf(stores().at(-1)) - STORES.indexOf(name) < 2);
  const pick = (names: string[], n: number) => names[n % names.length];
  const source = (n: number) =>
    pick(
      stores().filter((name) => name < head),
      n,
    );
  const unlessRefused = (work: Promise<unknown>) =>
    work.catch((error) => {
      if (!VarveError.is(error) || !/POLICY_VIOLATION|INVALID_CONFIG/.test(error.code)) throw error;
      history.push(`refused: ${error.message}`);
    });

  async function copy(keepsOpen: boolean) {
    const next = STORES[STORES.indexOf(head) + 1];
    if (!next) return;
    // A copy does not resume from a restored source.
    if (isHeadRestored && live.delete(next)) await run(admin.deleteTopic(next));
    isHeadRestored = false;
    if (!(await unlessRefused(world.copy(head, next, keepsOpen).then(() => true)))) return;
    live.add(next);
    if (!keepsOpen) head = next;
  }
  async function declare(topics: string[]) {
    history.push(`${topics}`);
    subscribed = topics;
    if (isQueue) await run(admin.createQueue('q', { topics, order: 'key' }));
    isWarned ||= isQueue && world.logged().some((text) => text.includes('is a copy of'));
  }
  async function drop(name: string | undefined, purge: boolean) {
    if (!name) return;
    history.push(name);
    const impacts = await run(deletionImpacts({ admin, nowMs: 0 }, [name], purge));
    isWarned ||= impacts.some(({ text }) =>
      text.startsWith(isQueue ? 'queue q has' : 'group g has'),
    );
    await run(admin.deleteTopic(name, { purge }));
    live.delete(name);
    if (!purge) deleted.add(name);
  }
  async function serve() {
    const topics = subscribed.filter((name) => current().includes(name));
    if (topics.length === 0) return;
    const reader = isQueue
      ? client.queue('q', { value: 'json' })
      : client.consumer({ group: 'g', topics, value: 'json' });
    const seen: string[] = [];
    const ended = unlessRefused(
      reader.run({ concurrency: 4 }, async ({ topic, value }) => {
        // Later stores are faster, so their events overtake if nothing stops them.
        await new Promise((done) => world.env.timers.after(40 - 10 * STORES.indexOf(topic), done));
        seen.push(value);
      }),
    );
    for (let count = -1; count < seen.length; await pass(3_000)) count = seen.length;
    await run(Promise.all([unlessRefused(reader.close()), ended]));
    history.push(`[${seen}]`);
    for (const value of seen) {
      const next = events.find((event) => event.isDue && event.value[0] === value[0]);
      expect(value, history.join(' ')).toBe(next?.value);
      next.isDue = false;
    }
  }
  async function resetQueue() {
    const topics = (await admin.listQueues())[0].topics.filter((name) => live.has(name));
    if (topics.length > 0) await admin.resetQueue('q', { to: 'earliest', topics });
    return topics;
  }
  /** Follows the advice of the warnings. */
  async function resetGroup() {
    const { partitions } = await admin.describeGroup('g');
    const topics = current().filter((name) => partitions.some(({ topic }) => topic === name));
    const { length } = world.logged();
    await outcomesOf(
      admin.resetGroupOffsets(
        'g',
        topics.map((topic) => ({ topic, to: 'earliest' })),
      ),
    );
    for (const text of world.logged().slice(length))
      await outcomesOf(admin.deleteGroupOffsets('g', [text.split('--topic ')[1]]));
    return topics;
  }
  async function backUp() {
    await world.backUp();
    standby ??= await newSite(++seed, world.store);
    await standby.pass(Math.max(0, world.env.clock.wallMs() - standby.env.clock.wallMs()));
  }
  const steps = {
    serve,
    copy: () => copy(false),
    copyOpen: () => copy(true),
    declare: (n) => declare(n < 8 ? [pick(current().reverse(), n)] : current()),
    async move() {
      await declare(current());
      if (isWarned) return;
      await serve();
      for (const n of stores().keys()) await steps.remove(n);
    },
    delete: (n) => drop(source(n), false),
    purge: (n) => drop(source(n), true),
    async append(n) {
      const value = pick([...'xxxyzw'], n) + events.length;
      history.push(value);
      events.push({ value, store: head, isDue: true });
      await world.append(head, value);
    },
    async reset() {
      const topics = await unlessRefused(run(isQueue ? resetQueue() : resetGroup()));
      // A store also has the events of those before it.
      for (const topic of topics ?? [])
        for (const event of events) event.isDue ||= topic >= event.store;
    },
    async remove(n) {
      history.push(source(n));
      if (isQueue && source(n))
        await unlessRefused(run(admin.alterQueue('q', { removeTopics: [source(n)] })));
    },
    async undelete(n) {
      const name = pick([...deleted], n);
      if (!deleted.delete(name)) return;
      await run(admin.undeleteTopic(name));
      live.add(name);
    },
    async rollback() {
      await declare([current()[0]]);
      if (!isWarned) await serve();
    },
    async follow() {
      await backUp();
      const follower = startFollower(standby, standby.client);
      await follower.next();
      follower.abort();
      await standby.run(follower.ended);
    },
    /** A promotion if the other site has followed, and otherwise a plain restore. */
    async failOver() {
      await backUp();
      await standby.restore();
      [world, standby] = [standby, undefined];
      ({ admin, client, cluster, run, pass } = world);
      deleted.clear();
      isHeadRestored = true;
      // Each cluster needs an empty destination for its backups.
      world.store.objects.clear();
    },
    /** Replaces one store with its backup. */
    async recover(n) {
      const topic = pick(stores(), n);
      history.push(topic);
      await world.backUp();
      await run(admin.deleteTopic(topic, { purge: n > 5 }));
      await world.restore({ topic });
      isHeadRestored ||= topic === head;
    },
    async restart() {
      await cluster.killNode(1);
      await cluster.startNode(1);
      await pass(3_000);
    },
  };

  for (const [step, n] of [['declare', 0], ['append', 0], ['serve', 0], ...sequence]) {
    history.push(`; ${step}`);
    await steps[step](n);
    await pass(100);
    if (isWarned) return;
  }
  if (stores().at(-1) !== head) await copy(false);
  expect(head, history.join(' ')).toBe(stores().at(-1));
  await steps.append(0);
  await declare(current());
  if (isWarned) return;
  await serve();
  expect(
    events.filter(({ isDue }) => isDue),
    history.join(' '),
  ).toEqual([]);
}

test.each(['queue', 'group'])(
  'a %s handles each event once, in key order',
  async (kind) => {
    await fc.assert(
      fc.property(sequences, (sequence) => play(kind === 'queue', sequence)),
      { numRuns: EXAMPLES.length + effort(100, 5), examples: EXAMPLES },
    );
  },
  300_000,
);
