import { globSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { mapLimited } from '../../src/base/env/concurrency.ts';
import { nodeEnv } from '../../src/base/env/node-env.ts';
import { groupMethods } from '../../src/base/rpc/api/services.ts';
import { GrpcTransport } from '../../src/base/rpc/grpc/grpc-transport.ts';
import { call, type Method } from '../../src/base/rpc/method.ts';
import type { Channel } from '../../src/base/rpc/transport.ts';
import { type Admin, connect } from '../../src/client/main.ts';
import { partitionOfKey } from '../../src/core/coordinator/shard-topic.ts';
import { GROUPS_TOPIC } from '../../src/core/metadata/image.ts';
import { sleep, timedPart } from '../load/clock.ts';
import { residentBytes } from '../run/resident.ts';
import type { ClusterNodes } from './nodes.ts';

const TOPIC = 'orders';
const PARTITIONS = 100;
/** The topic of which offsets are committed. */
export const GROUP_TOPIC = { name: TOPIC, partitionCount: PARTITIONS } as const;
const AT_A_TIME = 32;
const MAX_ATTEMPTS = 60;
const RETRY_MS = 500;
/** Two looks of the log cleaner: one closes the segments, the next compacts them. */
const CLEANER_MS = 35_000;

/**
 * Commits the offsets of many groups again and again, and then kills a coordinator. Returns the
 * exit code.
 */
export async function runManyGroups(
  nodes: ClusterNodes,
  folder: string,
  count: number,
  rounds: number,
): Promise<number> {
  await using client = await connect({ brokers: nodes.ids.map((id) => nodes.address(id)) });
  const admin = client.admin();
  await admin.createTopic(GROUP_TOPIC);
  const groups = Array.from({ length: count }, (_, at) => `group-${at}`);
  await admin.resetGroupOffsets(groups[0]!, [{ topic: TOPIC, to: 'earliest' }]);
  await using coordinators = new Coordinators(nodes, admin);
  await coordinators.find();
  const [victim, ...survivors] = nodes.ids;
  const memory = (): string =>
    `${survivors.map((id) => (residentBytes(nodes.pid(id)) / 1e6).toFixed(0)).join(' and ')} MB`;
  const emptyMemory = memory();

  const sizes: number[] = [];
  const committing = timedPart();
  for (let round = 1; round <= rounds; round++) {
    await mapLimited(groups, AT_A_TIME, (groupId) => coordinators.commit(groupId, round));
    sizes.push(topicBytes(folder));
  }
  const rate = (rounds * count * PARTITIONS) / committing().seconds;
  await sleep(CLEANER_MS);
  // The first round writes each key once.
  const live = sizes[0]!;
  const ratio = (bytes: number): string => (bytes / live).toFixed(1);
  console.log(
    `${count} groups with ${count * PARTITIONS} offsets: ${rate.toFixed(0)} offsets/s, ${coordinators.retries} retries, ${(live / 1e6).toFixed(0)} MB live`,
  );
  console.log(
    `${GROUPS_TOPIC} to its live data: ${sizes.map(ratio).join(', ')} after each round, ${ratio(topicBytes(folder))} after ${CLEANER_MS / 1_000} s more (aim: 3)`,
  );

  await coordinators.find();
  const moved = groups.filter((groupId) => coordinators.nodeOf(groupId) === victim);
  const oneOfEachShard = new Map(moved.map((groupId) => [coordinators.shardOf(groupId), groupId]));
  const loadedMemory = memory();
  const failover = timedPart();
  await nodes.end(victim!, 'SIGKILL');
  await Promise.all([...oneOfEachShard.values()].map((groupId) => admin.describeGroup(groupId)));
  console.log(`failover of ${moved.length} groups: ${failover().seconds.toFixed(2)} s`);
  console.log(
    `the other nodes: ${emptyMemory} without groups, ${loadedMemory} before the failover, ${memory()} after it`,
  );

  await coordinators.find();
  const kept = await mapLimited(moved, AT_A_TIME, (groupId) =>
    coordinators.countAt(groupId, rounds),
  );
  const lost = kept.reduce((sum, each) => sum + PARTITIONS - each, 0);
  console.log(`${lost} offsets are lost`);
  return lost === 0 ? 0 : 1;
}

/** The segments of the offsets topic on one node. The cleaner may delete one meanwhile. */
const topicBytes = (folder: string): number =>
  globSync(join(folder, 'node-1', '**', `${GROUPS_TOPIC}-*`, '*.log')).reduce(
    (sum, path) => sum + (statSync(path, { throwIfNoEntry: false })?.size ?? 0),
    0,
  );

/** Calls coordinators directly: the admin client would ask the leaders about each offset, too. */
export class Coordinators {
  readonly #admin: Admin;
  readonly #channels: ReadonlyMap<number, Channel>;
  #leaders: readonly number[] = [];
  /** On a machine that is too busy, nodes fall out of service for a moment. */
  retries = 0;

  constructor(nodes: ClusterNodes, admin: Admin) {
    this.#admin = admin;
    const transport = new GrpcTransport({ onUnexpectedError: console.error }, nodeEnv());
    const options = { maxMessageBytes: 1024 * 1024 };
    this.#channels = new Map(
      nodes.ids.map((id) => [id, transport.connect(nodes.address(id), options)]),
    );
  }

  async find(): Promise<void> {
    const { partitions } = await this.#admin.describeTopic(GROUPS_TOPIC);
    this.#leaders = partitions.map(({ leaderId }) => leaderId);
  }

  shardOf(groupId: string): number {
    return partitionOfKey(groupId, this.#leaders.length);
  }

  nodeOf(groupId: string): number {
    return this.#leaders[this.shardOf(groupId)]!;
  }

  async commit(groupId: string, offset: number): Promise<void> {
    const offsets = Array.from({ length: PARTITIONS }, (_, partition) => ({
      topic: TOPIC,
      partition,
      offset,
      metadata: '',
    }));
    for (let attempt = 1; ; attempt++) {
      const error = await this.#call(groupMethods.resetOffsets, { groupId, offsets }).then(
        (response) => response.offsets.find((each) => each.error !== undefined)?.error,
        (failure: Error) => failure,
      );
      if (error === undefined) return;
      if (attempt === MAX_ATTEMPTS)
        throw new Error(`a commit of ${groupId} failed`, { cause: error });
      this.retries++;
      await sleep(RETRY_MS);
      await this.find();
    }
  }

  /** In how many partitions a group has this offset. */
  async countAt(groupId: string, offset: number): Promise<number> {
    const { offsets } = await this.#call(groupMethods.describeGroup, { groupId });
    return offsets.filter((each) => each.offset === offset).length;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#channels.values()].map((channel) => channel.close()));
  }

  async #call<Request extends { readonly groupId: string }, Response>(
    method: Method<Request, Response>,
    request: Request,
  ): Promise<Response> {
    return await call(this.#channels.get(this.nodeOf(request.groupId))!, method, request, {
      timeoutMs: 30_000,
    });
  }
}
