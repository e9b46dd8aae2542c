import { expect } from 'vitest';
import { delay } from '../../../src/base/env/abortable.ts';
import type { Client } from '../../../src/client/api/client.ts';
import { openClient } from '../../../src/client/client.ts';
import { type MetadataImage, topicByName } from '../../../src/core/metadata/image.ts';
import { hostOf, ServerCluster } from '../../support/server-cluster.ts';

export const IDS = [1, 2, 3];
const SEND_EVERY_MS = 250;

/** Three simulated nodes, each of which leads one partition of the topic `t`. Times are virtual. */
export class SickCluster extends ServerCluster {
  client!: Client;
  /** The active controller at the start, and then the two other nodes. */
  roles!: readonly [controller: number, second: number, third: number];
  #acknowledged = 0;

  static async open(settings: Readonly<Record<string, string>> = {}, seed = 1, voters = IDS) {
    const cluster = new SickCluster(seed, voters);
    await cluster.run(Promise.all(IDS.map((id) => cluster.start(id, settings))));
    await cluster.createTopic(1, 't', IDS.length);
    const brokers = IDS.map((id) => `${hostOf(id)}:9095`);
    const { transport, clients } = cluster;
    cluster.client = await cluster.run(openClient({ brokers }, { env: clients.env, transport }));
    const controller = await cluster.controller(1);
    const [second, third] = IDS.filter((id) => id !== controller);
    cluster.roles = [controller, second!, third!];
    await cluster.write(1_000);
    return cluster;
  }

  /** The newest metadata that any node has. */
  get image(): MetadataImage {
    const images = IDS.flatMap((id) => this.node(id).server?.image ?? []);
    return images.reduce((a, b) => (b.position > a.position ? b : a));
  }

  get partitions() {
    return topicByName(this.image, 't')!.partitions;
  }

  get leaderIds(): Set<number | null> {
    return new Set(this.partitions.map(({ leader }) => leader));
  }

  disk(id: number) {
    return this.node(id).machine.disk.faults;
  }

  /** Writes to all partitions in an open loop, and returns the time of the slowest send. */
  async write(forMs: number): Promise<number> {
    const producer = this.client.producer({ value: 'string', deliveryTimeoutMs: 30_000 });
    const send = async (partition: number, afterMs: number): Promise<number> => {
      await delay(afterMs, this.clients.env.timers);
      const beganMs = this.scheduler.nowMs;
      await producer.send({ topic: 't', partition, value: 'x' });
      this.#acknowledged++;
      return this.scheduler.nowMs - beganMs;
    };
    const sends = Array.from({ length: forMs / SEND_EVERY_MS }, (_, at) =>
      IDS.map((_, partition) => send(partition, at * SEND_EVERY_MS)),
    );
    const times = await this.run(Promise.all(sends.flat()));
    await this.run(producer.close());
    return Math.max(...times);
  }

  async freeze(id: number, ms: number): Promise<void> {
    this.node(id).machine.pause();
    await this.pass(ms);
    this.node(id).machine.resume();
  }

  async events(kind: string) {
    const all = await this.run(this.client.admin().listClusterEvents());
    return all.filter((event) => event.kind === kind);
  }

  expectInSync(...ids: readonly number[]): void {
    for (const { isr } of this.partitions) expect(isr.toSorted()).toEqual(ids.toSorted());
  }

  async expectAllRecords(): Promise<void> {
    const consumer = this.client.consumer({ topics: ['t'], from: 'earliest', until: 'end' });
    expect(await this.run(Array.fromAsync(consumer))).toHaveLength(this.#acknowledged);
  }
}
