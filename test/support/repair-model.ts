import { changeVoters } from '../../src/core/controller/brokers/node-replacement.ts';
import { ChangePlan, newPartitions } from '../../src/core/controller/change-plan.ts';
import { avoidDegraded } from '../../src/core/controller/partitions/avoid-degraded.ts';
import { changeEach } from '../../src/core/controller/partitions/partition-changes.ts';
import { needsOf } from '../../src/core/controller/repair/needs.ts';
import { Observer } from '../../src/core/controller/repair/observer.ts';
import { Report } from '../../src/core/controller/repair/situation.ts';
import { takeStep } from '../../src/core/controller/repair/take-step.ts';
import { weaknessesOf } from '../../src/core/controller/repair/weaknesses.ts';
import { placePartitions } from '../../src/core/controller/topics/replication-factor.ts';
import { isActive, replayAll, topicByName } from '../../src/core/metadata/image.ts';
import { isMoving, targetOf } from '../../src/core/metadata/partition-health.ts';
import { ClusterMetadata } from './cluster-metadata.ts';

export const MINUTE_MS = 60_000;
export const GONE_MS = 15 * MINUTE_MS;
/** The share of a disk that takes no records. */
const RESERVE = 0.05;

export function finish(steps) {
  for (;;) {
    const { done, value } = steps.next();
    if (done) return value;
  }
}

const keyOf = ({ topic, index }, id: number): string => `${topic.name} ${index} ${id}`;

function addTopic(plan, name: string, count: number, factor: number): void {
  const topicId = name.padEnd(22, 'w');
  const placed = placePartitions(plan, [], { configs: new Map() }, { count, factor });
  plan.addWithoutLimit([
    { type: 'topic', topicId, name },
    ...newPartitions(plan, topicId, 0, placed),
  ]);
}

/**
 * The real metadata, placement and decisions of repair, without logs, sockets or Raft. Replicas catch
 * up when the test says so.
 */
export class RepairModel extends ClusterMetadata {
  nowMs = 0;
  readonly config = { repairMode: 'balance', repairDelayMs: GONE_MS };
  /** Of the metadata quorum, by node id. */
  readonly members = new Map();
  /** By node id: where it runs, its disk, the `otherBytes` on that, and its data directory. */
  readonly nodes = new Map();
  /** The size of each partition, by topic. */
  readonly sizes = new Map();
  /** The topics whose leaders wait for a witness. */
  readonly waiting = new Set();
  /** The brokers whose reports do not arrive. */
  readonly silent = new Set();
  /** All steps that were taken. */
  readonly steps = [];
  copies = 0;
  /** The bytes of the replicas that have begun to copy, by `keyOf`. */
  readonly #partial = new Map();
  readonly #listeners = {};
  readonly observer = new Observer(this.config, { monotonicMs: () => this.nowMs }, this.#replica());

  /** @param racks a letter for each node, from 1 on; a space for none. The first three vote. */
  static of(racks: string, voterCount = 3): RepairModel {
    const model = new RepairModel();
    model.image = ClusterMetadata.formed().image;
    for (const [at, rack] of [...racks].entries()) model.join(rack, { isVoter: at < voterCount });
    model.nowMs += GONE_MS;
    return model;
  }

  #replica() {
    const model = this;
    return {
      get image() {
        return model.image;
      },
      onImage: (listener) => Object.assign(this.#listeners, { image: listener }),
      whenActive: (listener) => Object.assign(this.#listeners, { elected: listener }),
    };
  }

  override write(records): void {
    const before = this.image;
    if (records.length > 0) this.image = replayAll(before, records, before.position);
    if (this.#partial.size > 0) {
      const lagging = this.partitions.flatMap((each) =>
        each.replicas.flatMap((id) => (each.isr.includes(id) ? [] : keyOf(each, id))),
      );
      for (const key of new Set(this.#partial.keys()).difference(new Set(lagging)))
        this.#partial.delete(key);
    }
    this.#listeners.image(before, this.image);
  }

  get voters(): number[] {
    const members = [...this.members.values()];
    return members.flatMap(({ nodeId, role }) => (role === 'voter' ? nodeId : [])).sort();
  }

  isUp(id: number): boolean {
    return isActive(this.image.brokers.get(id));
  }

  join(rack: string, { machine = '', isVoter = false, totalBytes = undefined } = {}): number {
    const id = this.nodes.size + 1;
    this.nodes.set(id, { rack: rack.trim(), machine, totalBytes, directoryId: `d${id}` });
    this.start(id);
    if (isVoter) this.members.get(id).role = 'voter';
    return id;
  }

  crash(...ids: number[]): void {
    for (const id of ids) this.nodes.get(id).isWaiting = false;
    this.fence(...ids);
  }

  /** Gives a node an empty data directory, and stops it. */
  wipe(id: number): void {
    this.crash(id);
    this.nodes.get(id).directoryId += '+';
  }

  /** With another directory than the cluster knows, the node waits. */
  start(id: number): void {
    const node = this.nodes.get(id);
    const { rack, machine, directoryId } = node;
    const known = this.image.brokers.get(id);
    const isMember = (this.members.get(id)?.directoryId ?? directoryId) === directoryId;
    node.isWaiting = !isMember || (known && known.directoryId !== directoryId && !known.lostAs);
    if (node.isWaiting || this.isUp(id)) return;
    if (!this.members.has(id)) this.members.set(id, { nodeId: id, directoryId, role: 'learner' });
    if (known?.lostAs === 'voter') this.members.get(id).role = 'voter';
    if (known?.lostAs)
      for (const partition of this.partitions)
        if (partition.replicas.includes(id)) this.#partial.set(keyOf(partition, id), 0);
    const peerAddress = `node${id}:9093`;
    this.register(id, `${this.image.position}`, { rack, machine, directoryId, peerAddress });
  }

  /** As `varve quorum add-voter` does. */
  addVoter(id: number): Promise<void> {
    return changeVoters(this.controller, this.#quorum, id, async () => {
      if (!this.members.has(id)) throw new Error(`node ${id} is no member`);
      await this.#quorum.promote({ id });
    });
  }

  /** A new controller. */
  elect(): void {
    this.#listeners.elected();
  }

  create(name: string, count: number, factor = 3, bytes = 0): void {
    this.sizes.set(name, bytes);
    this.plan((plan) => addTopic(plan, name, count, factor));
  }

  /** In one entry, which counts the replicas of the cluster only once. */
  createMany(topics: number, count: number): void {
    this.plan((plan) => {
      for (let at = 0; at < topics; at++) addTopic(plan, `t${at}-`, count, 3);
    });
  }

  plan(decide) {
    const plan = new ChangePlan(this.image, this.image.position, undefined, this.observer);
    const response = decide(plan);
    this.write(plan.records);
    return response;
  }

  get partitions() {
    return [...this.image.topics.values()].flatMap((topic) =>
      topic.partitions.map((state, index) => ({ topic, index, ...state })),
    );
  }

  /** Where the partitions of a topic will be: `123 231`. */
  targets(name: string): string {
    return topicByName(this.image, name)
      .partitions.map((each) => targetOf(each).join(''))
      .join(' ');
  }

  get isMoving(): boolean {
    return this.partitions.some(isMoving);
  }

  /**
   * The replicas in service of the chosen partitions catch up as far as their disks allow. Producers
   * are busy, so a follower on a full disk falls behind.
   */
  sync(isChosen = () => true): void {
    const used = this.usedBytes();
    const roomOn = (id, reserve = RESERVE) =>
      (1 - reserve) * (this.nodes.get(id).totalBytes ?? Infinity) - used.get(id);
    const catchesUp = (partition, id) => {
      if (roomOn(id) < 1) return false;
      const stored = this.storedBytes(partition, id);
      const missing = this.sizeOf(partition) - stored;
      const copied = Math.min(missing, roomOn(id));
      used.set(id, used.get(id) + copied);
      if (copied < missing) this.#partial.set(keyOf(partition, id), stored + copied);
      return copied === missing;
    };
    const caughtUp = (topic, state) => {
      const { leader, replicas } = state;
      if (leader === null || this.waiting.has(topic.name) || !isChosen()) return undefined;
      const partition = { topic, index: topic.partitions.indexOf(state), ...state };
      const isr = replicas.filter(
        (id) => this.isUp(id) && (id === leader || catchesUp(partition, id)),
      );
      return { leader, isr };
    };
    this.write(changeEach(this.image, caughtUp));
    for (const { nodeId, brokerEpoch } of this.image.brokers.values()) {
      const wasFull = this.image.degradedBrokers.has(nodeId);
      const isFull = wasFull ? roomOn(nodeId, 2 * RESERVE) < 0 : roomOn(nodeId) < 1;
      if (isFull === wasFull || !this.isUp(nodeId)) continue;
      const cause = isFull ? 'full-disk' : null;
      this.write([{ type: 'broker-degraded', nodeId, brokerEpoch, cause }]);
      this.write(avoidDegraded(this.image, Infinity, new Set()));
    }
  }

  /** Other files take the disk of a node up to this share. */
  fill(id: number, share = 1): void {
    const node = this.nodes.get(id);
    const more = share * node.totalBytes - this.usedBytes().get(id);
    node.otherBytes = (node.otherBytes ?? 0) + Math.max(0, more);
  }

  sizeOf({ topic }): number {
    return this.sizes.get(topic.name) ?? 0;
  }

  storedBytes(partition, id: number): number {
    const isNew = partition.adding.includes(id) && !partition.isr.includes(id);
    return this.#partial.get(keyOf(partition, id)) ?? (isNew ? 0 : this.sizeOf(partition));
  }

  /** The bytes on the disk of each node. */
  usedBytes(): Map<number, number> {
    const used = new Map([...this.nodes].map(([id, { otherBytes = 0 }]) => [id, otherBytes]));
    for (const partition of this.partitions)
      for (const id of partition.replicas)
        used.set(id, used.get(id) + this.storedBytes(partition, id));
    return used;
  }

  evidence() {
    const [used, replicas] = [
      this.usedBytes(),
      new Map([...this.nodes.keys()].map((id) => [id, []])),
    ];
    for (const each of this.partitions) {
      const { topic, index, leader, leaderEpoch } = each;
      for (const id of each.replicas)
        replicas.get(id).push({
          topicId: topic.topicId,
          partition: index,
          bytes: this.storedBytes(each, id),
          servedEpoch: id === leader && !this.waiting.has(topic.name) ? leaderEpoch : undefined,
        });
    }
    const [reports, directories] = [new Map(), new Map()];
    for (const [id, { totalBytes, directoryId, isElsewhere, lacksBucket }] of this.nodes) {
      const disk =
        totalBytes === undefined ? {} : { totalBytes, freeBytes: totalBytes - used.get(id) };
      this.observer.noteDisk(id, disk);
      directories.set(id, isElsewhere ? '' : directoryId);
      if (this.isUp(id) && !this.silent.has(id))
        reports.set(id, new Report({ ...disk, lacksBucket, replicas: replicas.get(id) }));
    }
    return { reports, directories };
  }

  situation(evidence = this.evidence()) {
    for (const [nodeId, { isWaiting, directoryId, totalBytes = 0 }] of this.nodes)
      if (isWaiting)
        this.observer.noteApplicant({ nodeId, directoryId, freeBytes: totalBytes, disk: 'empty' });
    return { ...this.observer.situation(this.image, this.#quorum.here.members), evidence };
  }

  needs() {
    return finish(needsOf(this.situation()));
  }

  weaknesses() {
    return finish(weaknessesOf(this.situation(), [1, 2, 3]));
  }

  /** Takes the next step, and returns its kind. `meanwhile` runs between the decision and the write. */
  async step(meanwhile = () => {}): Promise<string | undefined> {
    const situation = this.situation();
    const { step, cause } = finish(needsOf(situation)).find((need) => need.step) ?? {};
    if (step === undefined) return undefined;
    meanwhile();
    const before = this.#countCopies();
    const situationIn = (image) => ({ ...this.situation(situation.evidence), image });
    await takeStep(step, cause, { controller: this.controller, quorum: this.#quorum, situationIn });
    this.copies += Math.max(0, this.#countCopies() - before);
    this.steps.push(step);
    for (const [id, { isWaiting }] of this.nodes) if (isWaiting) this.start(id);
    return step.kind;
  }

  /** Lets time pass until nothing is left to do. */
  async settle(): Promise<void> {
    for (let calm = 0, rounds = 0; calm < 2; rounds++) {
      if (rounds > 1_000) throw new Error('the repair does not end');
      this.sync();
      this.nowMs += 5 * GONE_MS;
      calm = (await this.step()) ? 0 : calm + 1;
    }
  }

  #countCopies(): number {
    return this.partitions.reduce((sum, { adding }) => sum + adding.length, 0);
  }

  get controller() {
    return Object.assign(this.#replica(), {
      committedPosition: async () => this.image.position,
      plan: async (_, decide) => this.plan(decide),
      write: async (decision) => this.decide(decision),
    });
  }

  get #quorum() {
    const members = [...this.members.values()].map((each) => ({
      ...each,
      isHeardOf: this.isUp(each.nodeId),
    }));
    const has = ({ id, directoryId }) => this.members.get(id)?.directoryId === directoryId;
    return {
      here: { members },
      probe: async (member) =>
        has(member) ? (this.isUp(member.id) ? 'running' : 'stopped') : 'no-member',
      whileLeaving: (_, steps) => steps(),
      whileChangingVoters: (steps) => steps(),
      removeMember: async (member) => has(member) && this.members.delete(member.id),
      promote: async ({ id }) => Object.assign(this.members.get(id), { role: 'voter' }),
    };
  }
}
