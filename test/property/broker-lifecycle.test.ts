import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { ApiError, Errors } from '../../src/base/model/errors.ts';
import {
  type BrokerEpoch,
  NO_BROKER_EPOCH,
  type NodeId,
  nodeId,
} from '../../src/base/model/ids.ts';
import { unregisterBroker } from '../../src/core/controller/brokers/unregister-broker.ts';
import { ChangePlan } from '../../src/core/controller/change-plan.ts';
import { changeIsr } from '../../src/core/controller/partitions/change-isr.ts';
import { reassignPartitions } from '../../src/core/controller/partitions/reassign-partitions.ts';
import {
  alterTopicConfigs,
  createPartitions,
  deleteTopics,
} from '../../src/core/controller/topics/change-topics.ts';
import { createTopics } from '../../src/core/controller/topics/create-topics.ts';
import { TopicConfigRules } from '../../src/core/controller/topics/topic-configs.ts';
import { topicLogSettings } from '../../src/core/log/topic-config.ts';
import {
  emptyImage,
  imageRecords,
  isActive,
  type MetadataImage,
  type PartitionImage,
  replay,
  type TopicImage,
} from '../../src/core/metadata/image.ts';
import type { MetadataRecord } from '../../src/core/metadata/metadata-records.ts';
import { minInSyncOf } from '../../src/core/metadata/topic-safety.ts';
import { SimulatedRandom } from '../simulation/env/simulated-random.ts';
import { ClusterMetadata } from '../support/cluster-metadata.ts';

const NODES = 4;

/** What the disk of a broker holds. */
interface Disk {
  readonly directoryId: string;
  /** The newest of its registrations in the metadata that it has. */
  readonly epoch: BrokerEpoch;
  readonly position: number;
}

/** A broker as it is, whatever the metadata say of it. */
interface Machine {
  disk: Disk;
  copy: Disk;
  /** Of its running process; null for none that was let in. */
  brokerEpoch: BrokerEpoch | null;
  /** What a message of the process before it says that is still on its way. */
  older: { readonly brokerEpoch: BrokerEpoch | null; readonly position: number };
}

/** A partition with a leader. */
interface Led {
  readonly topic: TopicImage;
  readonly index: number;
  readonly partition: PartitionImage;
  readonly leader: NodeId;
}

const config = {
  defaultPartitions: 2,
  defaultReplicationFactor: 3,
  maxPartitionsPerTopic: 20,
  sessionTimeoutMs: 1,
  balanceIntervalMs: 10_000,
};

/** Brokers that start, stop, crash, and lose their disks, and the checks that hold all the time. */
class Lifecycle {
  readonly cluster = ClusterMetadata.formed();
  readonly machines: Machine[] = [];
  readonly #random: SimulatedRandom;
  /** Who has led under which leader epoch of which partition, as a broker epoch. */
  readonly #leaders = new Map<string, BrokerEpoch>();
  readonly #directories = new Map<string, string>();
  readonly #leaderEpochs = new Map<string, number>();
  /** The last broker epoch in which a directory has served. */
  readonly #served = new Map<string, BrokerEpoch>();
  /**
   * The last broker epoch that a directory has had on its disk, before it was put back if it was.
   */
  readonly #known = new Map<string, BrokerEpoch>();
  readonly #brokerEpochs = new Set<BrokerEpoch>();
  /** Of each partition how many records are safe, and how many of them each replica has. */
  readonly #records = new Map<string, { safe: number; readonly on: Map<NodeId, number> }>();
  /**
   * What the leader of an epoch was told last by a follower: how many records it has, and its
   * broker epoch.
   */
  readonly #heard = new Map<string, Map<NodeId, readonly [BrokerEpoch, number]>>();
  readonly done: Map<string, number>;
  #serial = 0;

  constructor(seed: number, done: Map<string, number>) {
    this.#random = new SimulatedRandom(seed);
    this.done = done;
    for (let id = 0; id < NODES; id++) {
      const disk = { directoryId: `d${id}`, epoch: NO_BROKER_EPOCH, position: 0 };
      this.machines.push({
        disk,
        copy: disk,
        brokerEpoch: null,
        older: { brokerEpoch: null, position: 0 },
      });
    }
  }

  get image(): MetadataImage {
    return this.cluster.image;
  }

  step(kind: number, id: number, pick: number): void {
    const machine = this.machines[id]!;
    const { image } = this;
    if (kind < 3 || kind === 14) {
      machine.older = { brokerEpoch: machine.brokerEpoch, position: machine.disk.position };
    }
    if (kind < 3) this.#start(id, machine, pick);
    else if (kind < 5) this.#catchUp(id, machine);
    else if (kind < 8) this.#heartbeat(id, machine.brokerEpoch, machine.disk.position, pick);
    else if (kind === 8)
      this.#heartbeat(id, machine.older.brokerEpoch, machine.older.position, pick);
    else if (kind === 9) this.#count('fenced', this.cluster.fence(id, pick % NODES).length);
    else if (kind === 10) this.#createTopic(pick);
    else if (kind === 11) this.#changeTopics(pick);
    else if (kind === 12) this.#topicOfTwo(pick);
    else if (kind === 13) machine.copy = machine.disk;
    else if (kind === 14) this.#restore(id, machine, pick);
    else if (kind === 15) this.#unregister(id);
    else if (kind < 19) this.#append(pick);
    else if (kind < 23) this.#changeIsr(pick);
    else if (kind === 23) this.#rejoin();
    else if (kind < 26) this.#move(pick);
    else if (kind === 26) this.#damage(pick);
    else this.#changeMinimum(pick);
    if (this.image !== image) this.#check();
  }

  #start(id: number, machine: Machine, pick: number): void {
    const { directoryId, epoch } = machine.disk;
    machine.brokerEpoch = null;
    const isFenced = pick % 8 !== 0;
    const known = this.image.brokers.get(nodeId(id));
    const served = this.#served.get(directoryId) ?? NO_BROKER_EPOCH;
    // Whoever holds partitions holds them in the directory that it was known with.
    const isStranger = known !== undefined && known.directoryId !== directoryId;
    const holds = [...this.image.topics.values()].some(({ partitions }) =>
      partitions.some(({ replicas }) => replicas.includes(nodeId(id))),
    );
    const isOlder = known !== undefined && !isStranger && epoch < served;
    try {
      const more = { directoryId, isFenced, previousBrokerEpoch: epoch };
      const granted = this.cluster.register(id, `i${this.#serial++}`, more);
      expect(isOlder || (isStranger && holds)).toBe(false);
      expect(this.#brokerEpochs.has(granted)).toBe(false);
      this.#brokerEpochs.add(granted);
      // Of a directory without partitions nothing has to be remembered once another took its place.
      if (known === undefined || isStranger) this.#served.delete(directoryId);
      // Killed before the answer came: the metadata know of an incarnation that is no more.
      if (pick % 5 !== 0) machine.brokerEpoch = granted;
      // Who need not wait has the metadata on its own disk.
      if (!isFenced) this.#catchUp(id, machine);
      this.#count('registered');
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      expect(error.error).toBe(Errors.INVALID_REQUEST);
      expect(isOlder || (isStranger && holds)).toBe(true);
      this.#count(isOlder ? 'older copy refused' : 'stranger refused');
    }
  }

  #catchUp(id: number, machine: Machine): void {
    const known = this.image.brokers.get(nodeId(id));
    const isOwn = known?.directoryId === machine.disk.directoryId;
    const epoch = isOwn ? known.brokerEpoch : machine.disk.epoch;
    machine.disk = { ...machine.disk, epoch, position: this.image.position };
    this.#known.set(machine.disk.directoryId, epoch);
  }

  #heartbeat(
    id: number,
    brokerEpoch: BrokerEpoch | null,
    currentPosition: number,
    pick: number,
  ): void {
    if (brokerEpoch === null) return;
    const wants = { wantsFence: pick % 11 === 0, wantsShutdown: pick % 13 === 0, damaged: [] };
    const current = this.image.brokers.get(nodeId(id))?.brokerEpoch;
    try {
      const beat = { brokerEpoch, currentPosition, ...wants };
      const response = this.cluster.heartbeat(id, beat);
      expect(current).toBe(brokerEpoch);
      expect(response.isFenced).toBe(this.cluster.broker(id).state === 'fenced');
      expect(response.shouldShutdown && !response.isFenced).toBe(false);
      this.#count(response.isFenced ? 'told to wait' : 'told to serve');
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      expect(error.error).toBe(Errors.STALE_BROKER_EPOCH);
      expect(current).not.toBe(brokerEpoch);
      this.#count('stale');
    }
  }

  #createTopic(pick: number): void {
    const name = `t${pick % 7}`;
    this.#plan((plan) => {
      const topic = { name, partitionCount: 1 + (pick % 4), replicationFactor: -1, configs: {} };
      const configRules = new TopicConfigRules({});
      const [created] = createTopics(plan, [topic], {
        config,
        random: this.#random,
        configRules,
        voters: [],
      });
      if (created!.error === undefined) this.#count('created');
    });
  }

  #changeTopics(pick: number): void {
    const topics = [...this.image.topics.values()];
    const topic = topics[pick % Math.max(1, topics.length)];
    if (topic === undefined) return;
    const { name, partitions } = topic;
    this.#plan((plan) => {
      if (pick % 2 === 0) deleteTopics(plan, [{ name }]);
      else
        createPartitions(plan, [{ name, totalCount: partitions.length + 1 }], {
          config,
          voters: [],
        });
    });
    this.#count(pick % 2 === 0 ? 'deleted' : 'extended');
  }

  /** Of two replicas. */
  #topicOfTwo(pick: number): void {
    const active = [...this.image.brokers.values()].filter(({ state }) => state === 'unfenced');
    if (active.length < 2) return;
    const replicas = [0, 1].map((at) => active[(pick + at) % active.length]!.nodeId);
    this.cluster.topic(`two-${this.#serial++}`, replicas);
    this.#count('of two');
  }

  #led(): Led[] {
    return [...this.image.topics.values()].flatMap((topic) =>
      topic.partitions.flatMap((partition, index) =>
        partition.leader === null ? [] : { topic, index, partition, leader: partition.leader },
      ),
    );
  }

  #ledPartition(pick: number) {
    const led = this.#led();
    return led[pick % Math.max(1, led.length)];
  }

  /** The leader takes a record, which is safe when all in sync have it, if they are enough. */
  #append(pick: number): void {
    const found = this.#ledPartition(pick);
    if (found === undefined) return;
    const { topic, index, partition } = found;
    const minimum = minInSyncOf(this.image, topic, partition);
    if (partition.isr.length < minimum) return;
    const name = `${topic.topicId}-${index}`;
    const records = this.#recordsOf(name);
    records.safe++;
    for (const node of partition.isr)
      this.#reports(name, partition.leaderEpoch, node, records.safe);
    this.#count('appended');
  }

  /** A replica has so many records, and its leader knows. */
  #reports(partition: string, leaderEpoch: number, node: NodeId, count: number): void {
    this.#recordsOf(partition).on.set(node, count);
    this.#heardIn(partition, leaderEpoch).set(node, [this.cluster.broker(node).brokerEpoch, count]);
  }

  #heardIn(partition: string, leaderEpoch: number) {
    const key = `${partition}@${leaderEpoch}`;
    const heard = this.#heard.get(key) ?? new Map<NodeId, readonly [BrokerEpoch, number]>();
    this.#heard.set(key, heard);
    return heard;
  }

  /** Leaders take in whoever has all their records by what they were told, perhaps long ago. */
  #rejoin(): void {
    for (const found of this.#led()) {
      const { topic, index, partition, leader } = found;
      const name = `${topic.topicId}-${index}`;
      const own = this.#recordsOf(name).on.get(leader) ?? 0;
      const heard = [...this.#heardIn(name, partition.leaderEpoch)].flatMap(
        ([node, [brokerEpoch, count]]) =>
          partition.replicas.includes(node) &&
          brokerEpoch === this.image.brokers.get(node)?.brokerEpoch &&
          count >= own
            ? node
            : [],
      );
      if (heard.every((node) => partition.isr.includes(node))) continue;
      this.#propose(
        found,
        [...new Set([...partition.isr, ...heard])].filter((node) => node !== leader),
      );
      this.#count('rejoined');
    }
  }

  #move(pick: number): void {
    const found = this.#ledPartition(pick);
    if (found === undefined) return;
    const from = pick % NODES;
    const ids = Array.from({ length: pick % 4 }, (_, at) => nodeId((from + at) % NODES));
    const move = { topic: found.topic.name, partition: found.index, replicas: ids };
    this.#plan((plan) => {
      const [moved] = reassignPartitions(plan, { partitions: [move], topics: [], drained: [] });
      if (moved!.error === undefined) this.#count('moved');
    });
  }

  /** A replica that others can take the place of loses its records. */
  #damage(pick: number): void {
    const found = this.#ledPartition(pick);
    if (found === undefined) return;
    const { topic, index, partition } = found;
    const { isr, eligible } = partition;
    const safe = [...isr, ...eligible];
    const node = safe[pick % safe.length]!;
    const { brokerEpoch, state } = this.cluster.broker(node);
    if (safe.length === 1 || state !== 'unfenced') return;
    this.#recordsOf(`${topic.topicId}-${index}`).on.delete(node);
    const damaged = [{ topicId: topic.topicId, partition: index, isReadable: false }];
    this.cluster.heartbeat(node, { brokerEpoch, damaged });
    this.#count('damaged');
  }

  #changeMinimum(pick: number): void {
    const found = this.#ledPartition(pick);
    if (found === undefined) return;
    const set = { 'min.insync.replicas': `${1 + (pick % 2)}` };
    const rules = new TopicConfigRules(topicLogSettings);
    this.#plan((plan) =>
      alterTopicConfigs(plan, [{ name: found.topic.name, set, unset: [] }], rules),
    );
    this.#count('minimum changed');
  }

  /** All followers in service catch up, and the leader takes some of them for in sync. */
  #changeIsr(pick: number): void {
    const found = this.#ledPartition(pick);
    if (found === undefined) return;
    const { topic, index, partition, leader } = found;
    const name = `${topic.topicId}-${index}`;
    const own = this.#recordsOf(name).on.get(leader) ?? 0;
    const followers = partition.replicas.filter(
      (node) => node !== leader && isActive(this.image.brokers.get(node)),
    );
    for (const node of followers) this.#reports(name, partition.leaderEpoch, node, own);
    this.#propose(
      found,
      followers.filter((_, at) => ((pick >> at) & 1) === 1),
    );
    this.#count('in-sync set changed');
  }

  #propose({ topic, index, partition, leader }: Led, nodes: readonly NodeId[]): void {
    const { leaderEpoch, partitionEpoch } = partition;
    const followers = nodes
      .map((node) => this.cluster.broker(node))
      .filter(isActive)
      .map(({ nodeId: id, brokerEpoch }) => ({ nodeId: id, brokerEpoch }));
    const { topicId } = topic;
    const change = { topicId, partition: index, leaderEpoch, partitionEpoch, followers };
    const { brokerEpoch } = this.image.brokers.get(leader)!;
    const request = { nodeId: leader, brokerEpoch, changes: [change] };
    expect(this.cluster.decide((image) => changeIsr(image, request))).toEqual([Errors.NONE]);
  }

  #recordsOf(partition: string) {
    let records = this.#records.get(partition);
    if (records === undefined) {
      records = { safe: 0, on: new Map<NodeId, number>() };
      this.#records.set(partition, records);
    }
    return records;
  }

  /** Comes with an old copy of its disk, or an empty one. */
  #restore(id: number, machine: Machine, pick: number): void {
    machine.disk =
      pick % 3 === 0
        ? { directoryId: `d${id}-${this.#serial++}`, epoch: NO_BROKER_EPOCH, position: 0 }
        : machine.copy;
    this.#start(id, machine, pick);
  }

  #unregister(id: number): void {
    try {
      this.cluster.decide((image) => unregisterBroker(image, nodeId(id)));
      this.#count('unregistered');
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
    }
  }

  #plan(change: (plan: ChangePlan) => void): void {
    const plan = new ChangePlan(this.image, this.image.position);
    change(plan);
    this.cluster.write(plan.records);
  }

  #count(what: string, times = 1): void {
    this.done.set(what, (this.done.get(what) ?? 0) + times);
  }

  #check(): void {
    const { brokers, topics, removedTopics } = this.image;
    for (const { nodeId: id, state, brokerEpoch, directoryId } of brokers.values()) {
      if (state !== 'unfenced') continue;
      // It knows that it is registered: it leads nothing under an epoch that it has lost.
      expect(this.#known.get(directoryId), `broker ${id}`).toBe(brokerEpoch);
      this.#served.set(directoryId, brokerEpoch);
    }
    for (const { topicId, partitions } of topics.values()) {
      expect(removedTopics.has(topicId)).toBe(false);
      for (const [index, partition] of partitions.entries()) {
        const { leader, leaderEpoch, isr, eligible } = partition;
        const name = `${topicId}-${index}`;
        expect(leaderEpoch).toBeGreaterThanOrEqual(this.#leaderEpochs.get(name) ?? 0);
        this.#leaderEpochs.set(name, leaderEpoch);
        const { safe, on: copies } = this.#recordsOf(name);
        for (let node = nodeId(0); node < NODES; node = nodeId(node + 1)) {
          if (partition.replicas.includes(node)) continue;
          // It has deleted them, and may come back with another directory.
          copies.delete(node);
          this.#directories.delete(`${name} on ${node}`);
        }
        for (const node of [...isr, ...eligible]) {
          expect(copies.get(node) ?? 0, `${node} may lead ${name} without all that is safe`).toBe(
            safe,
          );
        }
        const canLead = [...isr, ...eligible].filter(
          (node) => brokers.get(node)?.state === 'unfenced',
        );
        if (leader === null) {
          expect(canLead).toEqual([]);
          continue;
        }
        expect(canLead).toContain(leader);
        // One incarnation leads under a leader epoch, and no other after it.
        const led = `${name}@${leaderEpoch}`;
        const { brokerEpoch, directoryId } = brokers.get(leader)!;
        expect(this.#leaders.get(led) ?? brokerEpoch).toBe(brokerEpoch);
        this.#leaders.set(led, brokerEpoch);
        // Its records are where it was led before, and nowhere else under that id.
        const on = `${name} on ${leader}`;
        expect(this.#directories.get(on) ?? directoryId).toBe(directoryId);
        this.#directories.set(on, directoryId);
      }
    }
  }
}

const steps = fc.array(
  fc.record({
    kind: fc.nat({ max: 27 }),
    id: fc.nat({ max: NODES - 1 }),
    pick: fc.nat({ max: 1000 }),
  }),
  { minLength: 40, maxLength: 200, size: 'max' },
);

test('leaders are in service and in sync, under epochs of their own, whatever brokers do', async () => {
  const done = new Map<string, number>();
  await fc.assert(
    fc.property(fc.nat(), steps, (seed, each) => {
      const lifecycle = new Lifecycle(seed, done);
      for (const { kind, id, pick } of each) lifecycle.step(kind, id, pick);
      const { image } = lifecycle;
      const again = [...imageRecords(image)].reduce(
        (built: MetadataImage, record: MetadataRecord) => replay(built, record, image.position - 1),
        emptyImage,
      );
      expect(new Map(again.brokers)).toEqual(new Map(image.brokers));
      expect(new Map(again.topics)).toEqual(new Map(image.topics));
    }),
    { numRuns: 300 },
  );
  // The runs are worth something only if all of it has happened.
  const wanted = [
    ...['registered', 'stale', 'told to wait', 'told to serve', 'fenced', 'unregistered'],
    ...['appended', 'in-sync set changed', 'rejoined', 'moved', 'damaged', 'minimum changed'],
    ...['older copy refused', 'stranger refused', 'created', 'deleted', 'extended', 'of two'],
  ];
  for (const what of wanted) expect(done.get(what), what).toBeGreaterThan(20);
});
