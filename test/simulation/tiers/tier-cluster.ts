import { expect, onTestFinished } from 'vitest';
import { nodeCaller } from '../../../src/base/model/caller.ts';
import { outcomesOf } from '../../../src/client/admin/failed-items.ts';
import { hostOf } from '../../support/server-cluster.ts';
import { SWEPT_MS, TIER_SETTINGS, tierWorld } from '../../support/tier-world.ts';
import type { BucketFate, BucketRequest } from '../env/simulated-bucket.ts';
import type { Call } from '../transactions/broker-calls.ts';
import { garbageIn } from './bucket-contents.ts';
import { BucketWatch } from './bucket-watch.ts';

export const NODES: readonly number[] = [1, 2, 3];
export const PLACE = { topic: 't', partition: 0 };

const SETTINGS = {
  'broker.heartbeat.interval.ms': '400',
  'broker.session.timeout.ms': '1500',
  'replica.lag.time.max.ms': '1000',
  'leader.imbalance.check.interval.ms': '3600000',
  'controller.quorum.heartbeat.interval.ms': '250',
};

/**
 * Three nodes for a scenario. Node 1 leads `t` at first.
 *
 * @param isWatched the test fails for what a `BucketWatch` finds
 */
export async function tierCluster(configs = {}, isWatched = true) {
  const world = await tierWorld({ nodes: 3, configs, settings: SETTINGS });
  const { servers, bucket, run, pass, admin, services, replica } = world;
  const problems = new Set<string>();
  if (isWatched) new BucketWatch(servers, NODES, (...parts) => problems.add(parts.join(': ')));
  onTestFinished(() => expect([...problems]).toEqual([]));

  async function until(condition: () => unknown): Promise<void> {
    const { scheduler } = servers;
    const endMs = scheduler.nowMs + 90_000;
    await scheduler.run(() => Boolean(condition()) || scheduler.nowMs > endMs);
    if (!condition()) throw new Error(`this did not come true: ${condition}`);
  }

  /** Waits until the node is in sync, and makes it the leader. */
  async function lead(id: number, ids = NODES, topic = 't'): Promise<void> {
    const place = { topic, partition: 0 };
    const replicaIds = [id, ...ids.filter((other) => other !== id)];
    for (let tries = 0; tries < 50; tries++) {
      await run(outcomesOf(admin.reassignPartitions({ partitions: [{ ...place, replicaIds }] })));
      await run(admin.electLeaders([place]));
      await pass(300);
      if (replica(id, topic)?.isLed) return;
    }
    throw new Error(`node ${id} does not become the leader`);
  }

  await lead(1);
  await until(() => replica().tierPointer());
  return {
    ...world,
    until,
    lead,
    pointer: (id = 1) => replica(id).tierPointer()!,

    call: <T>(id: number, call: Call<T>): Promise<T> =>
      run(Promise.resolve(call(servers.node(id).server!.broker!.api.as(nodeCaller), services(id)))),

    /** Cuts a node off from the other nodes. It still reaches the bucket. */
    isolate(id: number): void {
      for (const other of NODES) if (other !== id) servers.wires.cut(hostOf(id), hostOf(other));
    },

    /** Gives a fate to the requests whose `NODE OPERATION NAME` matches, and collects them. */
    disturb(pattern: RegExp, fate: BucketFate): BucketRequest[] {
      const met: BucketRequest[] = [];
      bucket.fateOf = (request) => {
        if (!pattern.test(`${request.nodeId} ${request.operation} ${request.name}`))
          return undefined;
        met.push(request);
        return fate;
      };
      return met;
    },

    /** Starts copies of these nodes on machines from 11 on, which reach only the bucket. */
    async startCopies(ids: readonly number[], settings = {}): Promise<void> {
      const voters = NODES.map((id) => `${id}@${hostOf(10 + id)}:9093`).join();
      const copies = ids.map((id) => {
        for (const other of NODES) servers.wires.cut(hostOf(10 + id), hostOf(other));
        servers.add(10 + id, servers.node(id).machine.disk.state.clone());
        const place = { 'node.id': `${id}`, 'controller.quorum.voters': voters };
        return servers.start(10 + id, { ...TIER_SETTINGS, ...place, ...settings });
      });
      await run(Promise.all(copies));
    },

    heal(): void {
      bucket.fateOf = () => undefined;
      servers.wires.mend();
    },

    async expectSwept(id = 1): Promise<void> {
      await pass(SWEPT_MS);
      expect(garbageIn(bucket, services(id).replicas.image)).toEqual([]);
    },
  };
}
