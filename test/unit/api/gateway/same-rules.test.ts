import { describe, expect, test, vi } from 'vitest';
import { ApiError, Errors } from '../../../../src/base/model/errors.ts';
import { GroupMember } from '../../../../src/core/broker/groups/group-member.ts';
import { fail, hang, IDLE } from '../../../support/queue-world.ts';
import { gatewayWorld, numbers } from './gateway-world.ts';
import { type CallOptions, clientProgram, gatewayProgram } from './programs.ts';

describe.each([
  ['the client', clientProgram],
  ['the gateway', gatewayProgram],
])('through %s', (_, programIn) => {
  async function setUp(partitions = 1, queue = {}) {
    const world = await gatewayWorld(partitions);
    const { run, admin, root, cluster, env } = world;
    await run(admin.createQueue('q', { topics: ['t'], ...queue }));
    const producer = root.producer();
    const seen: string[] = [];
    return {
      ...world,
      seen,
      /** A handler that notes each job or record in `seen`. */
      noting:
        (then = (_value: string, _attempt: number): unknown => undefined) =>
        (value: string, attempt: number) => {
          seen.push(attempt > 1 ? `${value}#${attempt}` : value);
          return then(value, attempt);
        },
      start: (options: CallOptions = {}) => programIn(world, options),
      sleep: (ms: number) => new Promise((resolve) => env.timers.after(ms, resolve)),
      /** Fills the partitions round-robin. */
      send: (values: string[]) =>
        run(
          producer.sendBatch(
            values.map((value, at) => ({
              topic: 't',
              key: 'k',
              value,
              partition: at % partitions,
            })),
          ),
        ),
      async restart(node: number) {
        await run(cluster.servers.node(node).server.close());
        await cluster.killNode(node);
        await cluster.startNode(node);
        await world.pass(3_000);
      },
      dead: async () => (await world.drain('read', { topic: 'q.dead-letters' })).values,
      queue: () => run(admin.describeQueue('q')),
    };
  }

  describe('jobs', () => {
    test.each([
      ['without a call', {}],
      ['with a short lease that is extended', { leaseMs: 8_000, extendMs: 1_000 }],
    ])('a job runs once through a rolling restart, %s', async (_, options) => {
      const world = await setUp(1, { order: 'key', concurrency: 1 });
      const { start, send, pass, seen, noting, restart } = world;
      const { promise, resolve } = Promise.withResolvers<void>();
      const busy = await start({ node: 3, ...options });
      busy.work(noting(() => promise));
      await send(['long', 'next']);
      await pass(2_000);
      (await start()).work(noting());
      for (const node of [3, 2, 1]) await restart(node);
      await pass(15_000);
      expect(seen).toEqual(['long']);
      resolve();
      await pass(3_000);
      expect([seen, busy.complaints()]).toEqual([['long', 'next'], []]);
      expect(await world.queue()).toMatchObject(IDLE);
    });

    test('a job runs once although a node is killed', async () => {
      const { start, send, pass, seen, noting, sleep, cluster, queue } = await setUp();
      const busy = await start({ node: 3, extendMs: 1_000 });
      busy.work(noting(() => sleep(20_000)));
      await send(['long']);
      await pass(2_000);
      (await start()).work(noting());
      await cluster.killNode(3);
      await pass(25_000);
      expect([seen, busy.complaints(), await queue()]).toMatchObject([['long'], [], IDLE]);
    });

    test('a job whose partition has lost its leader keeps no worker from the others', async () => {
      const { start, send, pass, seen, noting, sleep, cluster, run, admin } = await setUp(2);
      const partitions = [3, 1].map((node, partition) => ({
        topic: 't',
        partition,
        replicaIds: [node],
      }));
      await run(admin.reassignPartitions({ partitions }));
      await pass(3_000);
      await send(['a']);
      (await start({ node: 3 })).work(noting((value) => value === 'a' && sleep(6_000)));
      await pass(2_000);
      await send(['offline', 'b']);
      await cluster.killNode(3);
      await pass(20_000);
      expect(seen).toEqual(['a', 'b']);
    });

    test('a job that ends while a node is paused is finished', async () => {
      const { start, send, pass, seen, noting, sleep, cluster, queue } = await setUp();
      (await start({ node: 3 })).work(noting(() => sleep(6_000)));
      await send(['a']);
      await pass(2_000);
      cluster.servers.node(3).machine.pause();
      await pass(6_000);
      cluster.servers.node(3).machine.resume();
      await pass(5_000);
      expect([seen, await queue()]).toMatchObject([['a'], IDLE]);
    });

    test.each([
      [6_000, 60_000],
      [40_000, 60_000],
      [12_000, 8_000],
    ])(
      'an extended job runs once although a node is paused for %i ms (lease %i ms)',
      async (pauseMs, leaseMs) => {
        const { start, send, pass, seen, noting, sleep, cluster, queue } = await setUp();
        const busy = await start({ node: 3, extendMs: 1_000, leaseMs });
        busy.work(noting(() => sleep(2 * pauseMs + 15_000)));
        await send(['long']);
        await pass(2_000);
        (await start()).work(noting());
        for (const _ of numbers(2)) {
          cluster.servers.node(3).machine.pause();
          await pass(pauseMs);
          cluster.servers.node(3).machine.resume();
          await pass(5_000);
        }
        await pass(10_000);
        expect([seen, busy.complaints(), await queue()]).toMatchObject([['long'], [], IDLE]);
      },
    );

    test('a failure counts, also after a restart, and the last one makes a dead letter', async () => {
      const { start, send, pass, seen, noting, sleep, restart, dead } = await setUp(1, {
        attempts: 2,
      });
      (await start({ node: 3 })).work(noting((_, n) => sleep(n === 1 ? 15_000 : 1).then(fail)));
      await send(['bad']);
      await pass(1_000);
      await restart(3);
      await pass(15_000);
      expect([seen, await dead()]).toEqual([['bad', 'bad#2'], ['bad']]);
    });

    test('the job of a process that dies after a restart goes on as its next attempt', async () => {
      const { start, send, pass, seen, noting, restart } = await setUp();
      const first = await start({ node: 3, leaseMs: 20_000 });
      first.work(noting(hang));
      await send(['a']);
      await pass(1_000);
      await restart(3);
      first.kill();
      (await start()).work(noting());
      await pass(14_000);
      expect(seen).toEqual(['a', 'a#2']);
    });

    // Which node gets which job is luck, so the deadly one takes each place.
    test.for([
      [1, 0],
      [3, 0],
      [3, 1],
      [3, 2],
      [3, 3],
      [6, 0],
      [6, 1],
    ])(
      'a job that kills a process with four threads takes no other with it (%i partitions, place %i)',
      async ([partitions, place]) => {
        const { start, send, pass, sleep, dead, queue } = await setUp(partitions, { attempts: 3 });
        await send(numbers(3).toSpliced(place, 0, 'deadly'));
        for (const _ of numbers(5)) {
          const program = await start({ leaseMs: 2_000 });
          program.work(
            (value) =>
              value === 'deadly' ? sleep(500).then(program.kill).then(hang) : sleep(1_000),
            4,
          );
          await pass(10_000);
        }
        expect([await dead(), await queue()]).toMatchObject([['deadly'], { ...IDLE, dead: 1 }]);
      },
    );

    test('a deploy keeps the order of a key, and repeats nothing', async () => {
      const { start, send, pass, seen, noting, sleep, run } = await setUp(1, { order: 'key' });
      const programs = [await start(), await start()];
      await send(numbers(10));
      for (const program of programs) {
        program.work(
          noting(() => sleep(400)),
          2,
        );
        await pass(1_000);
      }
      await run(programs[0].close());
      await pass(5_000);
      expect(seen).toEqual(numbers(10));
    });
  });

  describe('commands', () => {
    test('a command that is handled again is a duplicate, also after later ones', async () => {
      const { start, run, admin, drain } = await setUp();
      await run(admin.createEventStore('e'));
      const { command } = await start();
      const duplicates = [];
      for (const id of 'aabab') duplicates.push(await run(command(id, id)));
      expect(duplicates).toEqual([false, true, false, true, true]);
      expect((await drain('read', { topic: 'e' })).values).toEqual(['a', 'b']);
    });

    test('a command that is handled again does not bring an erased key back', async () => {
      const { start, run, admin, root } = await setUp();
      await run(admin.createEventStore('e'));
      const { command } = await start();
      await run(command('a', 'paid'));
      await run(root.eventStore('e').erase('k'));
      expect(await run(command('a', 'paid'))).toBe(true);
    });

    test('a repeated put or delete undoes no later change', async () => {
      const { start, run, admin, drain } = await setUp();
      await run(admin.createTable('kv'));
      const { update } = await start();
      const duplicates = [];
      for (const [id, value] of ['a1', 'a1', 'b', 'b', 'a1', 'c2', 'b'])
        duplicates.push(await run(update(id, value)));
      expect(duplicates).toEqual([false, true, false, true, true, false, true]);
      expect((await drain('read', { topic: 'kv' })).values).toEqual(['1', undefined, '2']);
    });
  });

  describe('groups', () => {
    test.each([
      ['waits', 0],
      ['works', 6_000],
    ])(
      'a member that %s while a node is paused reads all partitions after it',
      async (_, workMs) => {
        const { start, send, pass, seen, noting, sleep, cluster, run, admin } = await setUp(6);
        (await start({ node: 3 })).consume(noting((value) => value === 'a' && sleep(workMs)));
        await send(['a']);
        await pass(2_000);
        cluster.servers.node(3).machine.pause();
        await pass(6_000);
        cluster.servers.node(3).machine.resume();
        await send(numbers(6));
        await pass(15_000);
        expect(seen.sort()).toEqual([...numbers(6), 'a']);
        expect((await run(admin.describeGroup('g'))).members).toHaveLength(1);
      },
    );

    test('a join whose response is lost leaves no second member', async () => {
      const { start, send, pass, seen, noting } = await setUp(6);
      const { join } = GroupMember.prototype;
      using _ = vi.spyOn(GroupMember.prototype, 'join').mockImplementationOnce(async function () {
        await join.call(this);
        this.close();
        throw new ApiError(Errors.NOT_COORDINATOR);
      });
      await send(numbers(6));
      (await start()).consume(noting());
      await pass(3_000);
      expect(seen.sort()).toEqual(numbers(6));
    });

    test('a deploy and a rolling restart repeat no record', async () => {
      const { start, send, pass, seen, noting, sleep, run, restart } = await setUp(6);
      const [old, next] = [await start({ node: 2 }), await start({ node: 3 })];
      const handler = noting(() => sleep(200));
      old.consume(handler);
      const steps = [
        () => next.consume(handler),
        () => restart(2),
        () => run(old.close()),
        () => restart(3),
      ];
      for (const [at, step] of steps.entries()) {
        await send(numbers(12, 12 * at));
        await pass(500);
        await step();
      }
      await pass(10_000);
      expect(seen.sort()).toEqual(numbers(48).sort());
    });

    test('the unfinished record of a killed member goes to the next', async () => {
      const { start, send, pass, seen, noting } = await setUp();
      const first = await start({ leaseMs: 10_000 });
      first.consume(noting(hang));
      await send(['a']);
      await pass(2_000);
      first.kill();
      (await start()).consume(noting());
      await pass(15_000);
      expect(seen).toEqual(['a', 'a']);
    });
  });
});
