import { NO_PAUSES } from '../../src/base/env/pause-watch.ts';
import { Errors } from '../../src/base/model/errors.ts';
import { NO_LEADER_EPOCH, nodeId, offset, type TopicId } from '../../src/base/model/ids.ts';
import { HandlerTable } from '../../src/base/rpc/method.ts';
import { makeBackground } from '../../src/base/telemetry/background.ts';
import { silentLogger } from '../../src/base/telemetry/logger.ts';
import { noMetrics } from '../../src/base/telemetry/no-metrics.ts';
import { ChangePlan } from '../../src/core/controller/change-plan.ts';
import { changeIsr } from '../../src/core/controller/partitions/change-isr.ts';
import { electPreferred } from '../../src/core/controller/partitions/elect-leaders.ts';
import { handOver } from '../../src/core/controller/partitions/hand-over.ts';
import { reassignPartitions } from '../../src/core/controller/partitions/reassign-partitions.ts';
import type { Log } from '../../src/core/log/log.ts';
import type { PartitionImage } from '../../src/core/metadata/image.ts';
import { BatchView } from '../../src/core/records/batch-view.ts';
import type { IsrChange } from '../../src/core/replication/isr-changes.ts';
import { ReplicaManager } from '../../src/core/replication/replica-manager.ts';
import { serveReplicas } from '../../src/core/replication/replica-network.ts';
import type { Incarnation } from '../simulation/env/incarnation.ts';
import { Scheduler } from '../simulation/env/scheduler.ts';
import { SimulatedMachine } from '../simulation/env/simulated-env.ts';
import { SimulatedRandom } from '../simulation/env/simulated-random.ts';
import { SimulatedNetwork } from '../simulation/simulated-network.ts';
import { Wires } from '../simulation/wires.ts';
import { ClusterMetadata } from '../support/cluster-metadata.ts';
import { roomyListener } from '../support/listen-options.ts';
import { JOURNAL, keyedBatch, LogWorld, makeBatch } from '../unit/core/log/log-world.ts';

const IDS = [1, 2, 3, 4];
/** How many of them have a replica. */
const REPLICAS = 3;
const STEPS = 120;
const TOPIC = 'orders';

interface Node {
  readonly id: number;
  readonly logs: LogWorld;
  manager: ReplicaManager;
  /** If it is down or stands still, it goes on then. */
  backAtMs: number;
  /** Before that it hears of no change of the metadata. */
  deafUntilMs: number;
}

/**
 * The last record of a batch, known by its timestamp, that was answered as safe, or told to a
 * reader.
 */
interface Promised {
  readonly offset: number;
  readonly timestampMs: number;
}

/**
 * The real replicas of one partition, which moves among four machines, under the real decisions of
 * the controller, which is everywhere at once and never fails: what it decides comes late to some,
 * and its answers get lost.
 */
export class ReplicationRun {
  readonly problems: string[] = [];
  acknowledged = 0;
  acknowledgedByFollowers = 0;
  readonly #random: SimulatedRandom;
  readonly #lostDisks: SimulatedRandom;
  readonly #scheduler: Scheduler;
  readonly #wires: Wires;
  readonly #metadata = ClusterMetadata.formed();
  readonly #nodes = new Map<number, Node>();
  readonly #promised: Promised[] = [];
  /** One past the last record that was promised. */
  #promisedEnd = 0;
  readonly #ends: { readonly epoch: number; readonly end: number }[] = [];
  /** Appends whose outcome nobody has told yet. */
  readonly #waiting = new Set<{ readonly incarnation: Incarnation; readonly offset: number }>();
  /** One node may take so much longer to sync a log than the others: it has more to lose. */
  readonly #slowDisk: { readonly id: number; readonly delayMs: number };
  readonly #faults: readonly ((node: Node) => void)[];
  #deletedBefore = 0;
  /** Who led the topic, by leader epoch. */
  readonly #leaders = new Map<number, number>();
  #incarnations = 0;
  /** The run waits for the start of this node, so no fault may end it. */
  #startingId = 0;
  #isHealed = false;
  #records = 0;
  readonly #isCompacted: boolean;
  /** How often tombstones were dropped. */
  tombstoneDrops = 0;

  /** @param isCompacted the topic is, and loses tombstones soon */
  constructor(seed: number, isCompacted = false) {
    this.#isCompacted = isCompacted;
    const random = new SimulatedRandom(seed);
    this.#random = random.fork('run');
    this.#lostDisks = random.fork('lost disks');
    this.#faults = this.#drawFaults(random.fork('faults'));
    this.#slowDisk = { id: random.pick(IDS), delayMs: random.pick([0, 20, 100]) };
    this.#scheduler = new Scheduler(random);
    const report = (error: unknown): void => void this.problems.push(String(error));
    this.#wires = new Wires(new SimulatedNetwork(this.#scheduler, random, report));
    for (const id of IDS) {
      const machine = new SimulatedMachine({ seed, name: `${id}`, scheduler: this.#scheduler });
      const logs = new LogWorld(seed, machine);
      if (seed % 2 === 0) logs.config = { ...logs.config, ...JOURNAL };
      if (isCompacted) compactSoon(logs);
      this.#nodes.set(id, { id, logs, manager: undefined as never, backAtMs: 0, deafUntilMs: 0 });
    }
  }

  async run(): Promise<void> {
    for (const node of this.#nodes.values()) await this.#start(node);
    this.#makeTopic();
    await this.#pass(50);
    for (let step = 0; step < STEPS && this.problems.length === 0; step++) {
      await this.#bringBack(this.#scheduler.nowMs);
      this.#step();
      this.#beat(this.#nodes.get(this.#random.pick(IDS))!);
      await this.#pass(this.#random.below(this.#random.pick([2, 10, 60, 300])));
      this.#checkInSync();
    }
    await this.#heal();
    await this.#check();
    this.#stop();
  }

  /** Those go on whose time has come. */
  async #bringBack(nowMs: number): Promise<void> {
    for (const node of this.#nodes.values()) {
      const { machine } = node.logs;
      if (node.backAtMs > nowMs) continue;
      if (machine.incarnation.isPaused) machine.resume();
      if (!machine.incarnation.isAlive) await this.#start(node);
    }
  }

  #step(): void {
    const random = this.#random;
    const node = this.#nodes.get(random.pick(IDS))!;
    const draw = random.below(100);
    if (draw < 50) this.#append(this.#leader ?? node);
    else if (draw < 60) this.#append(node);
    else if (draw < 64) this.#read(node);
    else if (draw < 67) this.#find(node);
    else if (draw < 70) this.#tellEnd(node);
    else if (draw < 75) this.#wires.mend();
    else random.pick(this.#faults)(node);
  }

  /** Each kind is missing in some seeds, and frequent in others. */
  #drawFaults(random: SimulatedRandom): ((node: Node) => void)[] {
    const kinds: readonly ((node: Node) => void)[] = [
      (node) => this.#delete(node),
      (node) => this.#damage(node),
      (node) => this.#fence(node),
      (node) => this.#fence(this.#leader ?? node),
      () => this.#move(),
      (node) => this.#changeLeader(node),
      () => {
        if (this.#random.chance(0.2)) this.#makeTopic();
      },
      (node) => this.#crash(node, 'process'),
      (node) => this.#crash(node, 'power'),
      () => {
        for (const each of this.#nodes.values()) this.#crash(each, 'power');
      },
      ({ id }) => this.#wires.cutOneWay(`${id}`, `${this.#random.pick(IDS)}`),
      ({ logs }) => this.#wires.breakConnections(logs.machine.incarnation),
      (node) => {
        node.deafUntilMs = this.#soon();
      },
      ({ logs }) => logs.machine.disk.plan({ operation: 'sync', path: /./, delayMs: 40, times: 5 }),
      (node) => {
        if (!isRunning(node.logs)) return;
        node.logs.machine.pause();
        node.backAtMs = this.#soon();
      },
    ];
    const drawn = kinds.flatMap((kind) =>
      Array.from({ length: random.chance(0.6) ? random.between(1, 4) : 0 }, () => kind),
    );
    return drawn.length > 0 ? drawn : [...kinds];
  }

  /** At once, or when others may have taken over. */
  #soon(): number {
    return this.#scheduler.nowMs + this.#random.below(this.#random.pick([50, 500, 3_000]));
  }

  get #topicId(): TopicId {
    return [...this.#metadata.image.topics.keys()][0]!;
  }

  get #state(): PartitionImage {
    return this.#metadata.image.topics.get(this.#topicId)!.partitions[0]!;
  }

  get #leader(): Node | undefined {
    return this.#nodes.get(this.#state.leader ?? 0);
  }

  /**
   * In place of an older one of the same name, if there is one: nothing of that counts any more.
   */
  #makeTopic(): void {
    const older = [...this.#metadata.image.topics.keys()];
    this.#metadata.write(older.map((id) => ({ type: 'remove-topic', topicId: id })));
    this.#metadata.topic(TOPIC, IDS.slice(0, REPLICAS));
    this.#promised.length = 0;
    this.#promisedEnd = 0;
    this.#ends.length = 0;
    this.#deletedBefore = 0;
    this.#leaders.clear();
    this.#publish();
  }

  /**
   * A client that comes to any node with the id of the topic is sent only to who led that topic.
   */
  #find({ manager, logs }: Node): void {
    if (!isRunning(logs) || manager.outOfService !== null) return;
    const place = { topic: TOPIC, partition: 0, topicId: Buffer.from(this.#topicId, 'base64url') };
    const found = manager.find({ ...place, leaderEpoch: NO_LEADER_EPOCH });
    if (!('refusal' in found) || found.refusal.leaderId === -1) return;
    const { leaderId, leaderEpoch } = found.refusal;
    const leader = this.#leaders.get(leaderEpoch);
    if (leader === leaderId) return;
    this.problems.push(`a client is sent to node ${leaderId}, but ${leader} led in ${leaderEpoch}`);
  }

  /** One of the replicas goes to another node, perhaps before the last one has arrived. */
  #move(): void {
    const left = this.#random.pick(IDS);
    this.#reassign(IDS.filter((id) => id !== left));
  }

  #reassign(replicas: readonly number[]): void {
    const request = { partitions: [{ topic: TOPIC, partition: 0, replicas }] };
    this.#metadata.decide((image, position) => {
      const plan = new ChangePlan(image, position);
      reassignPartitions(plan, { ...request, topics: [], drained: [] });
      return { records: plan.records, response: undefined };
    });
    this.#publish();
  }

  /** A node becomes the preferred leader, and is elected while the last one has producers. */
  #changeLeader({ id }: Node): void {
    const { replicas, adding, removing } = this.#state;
    if (!replicas.includes(nodeId(id)) || adding.length + removing.length > 0) return;
    if (this.#leader !== undefined) this.#append(this.#leader);
    this.#reassign([id, ...replicas.filter((other) => other !== id)]);
    this.#scheduler.after(this.#random.below(5), () => {
      this.#metadata.decide((image) => ({ records: electPreferred(image, 9), response: null }));
      this.#publish();
    });
  }

  /** Who believes to lead takes records, whatever the others know. */
  #append({ manager, logs }: Node): void {
    const partition = manager.partition(TOPIC, 0);
    if (partition === undefined || !isRunning(logs)) return;
    for (let left = this.#random.between(1, 3); left > 0; left--) {
      const count = this.#isCompacted ? 1 : this.#random.pick([1, 1, 4]);
      const firstMs = this.#records + 1;
      this.#records += count;
      const timestampMs = this.#records;
      const batch = this.#isCompacted
        ? keyed(timestampMs)
        : makeBatch({ count, timestampMs: firstMs });
      const outcome = partition.append(batch, 'client');
      if (!outcome.ok) return;
      const waiting = { incarnation: logs.machine.incarnation, offset: outcome.lastOffset };
      this.#waiting.add(waiting);
      partition.whenSafe('all', {
        offset: offset(outcome.lastOffset + 1),
        deadlineMs: Number.POSITIVE_INFINITY,
        outlastsLeader: true,
        settle: (error) => {
          this.#waiting.delete(waiting);
          if (error !== null || !isRunning(logs) || partition.topicId !== this.#topicId) return;
          this.acknowledged++;
          if (!partition.isLed) this.acknowledgedByFollowers++;
          this.#promise({ offset: outcome.lastOffset, timestampMs });
        },
      });
    }
  }

  /** What may be read stays, also what a follower serves. */
  #read({ manager, logs }: Node): void {
    const partition = manager.partition(TOPIC, 0);
    if (partition?.topicId !== this.#topicId || !isRunning(logs)) return;
    if (partition.readableEpoch === null) return;
    const { logStartOffset, highWatermark } = partition.offsets;
    const outcome = partition.read(this.#random.between(logStartOffset, highWatermark), {
      maxBytes: 1_000,
      isolation: 'read_uncommitted',
    });
    if (outcome instanceof Promise || !outcome.ok) return;
    for (const { lastOffset, maxTimestamp, recordCount } of batchesOf(outcome.batches))
      if (recordCount > 0) this.#promise({ offset: lastOffset, timestampMs: maxTimestamp });
  }

  #promise(promised: Promised): void {
    this.#promised.push(promised);
    this.#promisedEnd = Math.max(this.#promisedEnd, promised.offset + 1);
    this.#checkInSync();
  }

  /** Whoever asks for the end is told no less by a later leader than by an earlier one. */
  #tellEnd({ manager, logs }: Node): void {
    const partition = manager.partition(TOPIC, 0);
    if (partition?.topicId !== this.#topicId || !isRunning(logs)) return;
    if (!partition.knowsSafeRecords) return;
    const told = { epoch: partition.leaderEpoch, end: partition.highWatermark };
    this.#ends.push(told);
    const before = this.#ends.find(({ epoch, end }) => epoch < told.epoch && end > told.end);
    if (before === undefined) return;
    this.problems.push(
      `the end was ${before.end} in epoch ${before.epoch}, and is ${told.end} in ${told.epoch}`,
    );
  }

  /** What was deleted stays so. */
  #delete({ manager, logs }: Node): void {
    const partition = manager.partition(TOPIC, 0);
    if (partition?.topicId !== this.#topicId || !isRunning(logs) || !partition.isLed) return;
    const { logStartOffset, highWatermark } = partition.offsets;
    const before = offset(this.#random.between(logStartOffset, highWatermark));
    const settle = (error: unknown): void => {
      if (error === null && isRunning(logs) && partition.topicId === this.#topicId)
        this.#deletedBefore = Math.max(this.#deletedBefore, before);
    };
    const waiter = { offset: before, deadlineMs: Number.POSITIVE_INFINITY, settle };
    // The process may end meanwhile, or its disk fail.
    partition.log.advanceLogStart(before).then(
      () => partition.whenStarted(waiter),
      () => {},
    );
  }

  /** A part of a replica is found to be damaged, in sync or not. */
  #damage({ manager, logs }: Node): void {
    const log = manager.partition(TOPIC, 0)?.log;
    if (log === undefined || !isRunning(logs)) return;
    for (const target of log.scrubTargets()) target.damaged();
  }

  /** The controller does not hear of a node for too long, which goes on until it learns of that. */
  #fence({ id }: Node): void {
    this.#metadata.fence(id);
    this.#publish();
  }

  /** The controller hears how far a node is, and what is damaged there. */
  #beat({ id, manager, logs }: Node): void {
    if (!isRunning(logs) || manager.outOfService !== null) return;
    const currentPosition = manager.image.position;
    this.#metadata.heartbeat(id, { currentPosition, damaged: manager.damaged() });
    this.#publish();
  }

  #crash(node: Node, kind: 'process' | 'power'): void {
    const { machine } = node.logs;
    if (!machine.incarnation.isAlive) return;
    machine.crash(kind);
    node.backAtMs = this.#soon();
    machine.disk.clearFaults();
    this.#wires.died(machine.incarnation);
    this.#scheduler.after(this.#random.below(200), () => {
      if (!machine.incarnation.isAlive) this.#fence(node);
    });
  }

  async #start(node: Node): Promise<void> {
    const { id, logs } = node;
    const { machine } = logs;
    this.#startingId = id;
    if (!machine.incarnation.isAlive) logs.env = machine.restart();
    const { delayMs } = this.#slowDisk;
    if (id === this.#slowDisk.id && delayMs > 0)
      machine.disk.plan({
        operation: 'sync',
        path: /\.log$|commit-journal/,
        delayMs,
        times: Infinity,
      });
    await logs.start();
    await this.#perhapsLoseLogs(node);
    const { env } = logs;
    const transport = this.#wires.endOf(`${id}`, machine.incarnation, env.timers);
    const copyBytesPerSecond = this.#random.pick([0, 0, 500, 5_000]);
    const manager = new ReplicaManager(
      {
        nodeId: nodeId(id),
        topicDefaults: logs.topicConfig,
        lagMaxMs: 1_000,
        sessionTimeoutMs: 1_000,
        copyBytesPerSecond,
        servesNearby: true,
      },
      {
        ...env,
        logger: silentLogger,
        logs: logs.directory,
        background: makeBackground(silentLogger, noMetrics),
        connect: (to) => transport.connect(`${to}:1`, roomyListener),
        // A fenced broker is one that has lost the controller.
        controllerHeardMs: () =>
          this.#metadata.broker(id).state === 'fenced' ? -Infinity : Infinity,
        onLed: () => {},
        pauseStats: NO_PAUSES,
        catchUp: async () => {},
        logEnds: async (other, requests) => {
          await this.#late(20);
          return this.#nodes.get(other)!.manager?.logEnds(requests) ?? [];
        },
        handOver: async (handOvers) => {
          await this.#late(this.#random.chance(0.1) ? 3_000 : 20);
          this.#metadata.decide((image, position) => {
            const plan = new ChangePlan(image, position);
            handOver(plan, nodeId(id), handOvers);
            return { records: plan.records, response: undefined };
          });
          this.#publish();
        },
        controller: {
          changeIsr: async (changes) => {
            const { brokerEpoch } = this.#metadata.broker(id);
            const request = { nodeId: nodeId(id), brokerEpoch, changes };
            if (this.#lostDisks.chance(0.1)) await this.#overtake(id, changes[0]!);
            const isOnItsWay = this.#random.chance(0.1);
            const errors = this.#late(isOnItsWay ? 3_000 : 20).then(() => {
              const decided = this.#metadata.decide((image) => changeIsr(image, request));
              this.#publish();
              return decided;
            });
            errors.catch(() => {});
            await this.#late(20);
            if (isOnItsWay || this.#random.chance(0.2)) throw new Error('the answer was lost');
            return await errors;
          },
        },
      },
    );
    node.manager = manager;
    const table = new HandlerTable(() => {});
    serveReplicas(table, () => manager.network);
    await this.#scheduler.complete(transport.listen(`${id}:1`, table, roomyListener));
    const servedEpoch = this.#metadata.image.brokers.get(id)?.servedEpoch ?? -1;
    this.#metadata.register(id, `i${++this.#incarnations}`);
    manager.start(this.#metadata.broker(id).brokerEpoch, this.#metadata.image, servedEpoch);
    this.#startingId = 0;
    this.#publish();
  }

  /** A proposal takes so long that the replicas which are to join may restart before it arrives. */
  async #overtake(leader: number, { followers }: IsrChange): Promise<void> {
    if (this.#isHealed) return;
    for (const { nodeId: id } of followers) {
      if (this.#state.isr.includes(id) || id === this.#startingId) continue;
      this.#crash(this.#nodes.get(id)!, 'power');
      this.#wires.cutOneWay(`${id}`, `${leader}`);
    }
    await this.#late(2_000);
  }

  /** A node on which no partition depends may come back with an empty disk. */
  async #perhapsLoseLogs({ id, logs }: Node): Promise<void> {
    if (this.#metadata.image.topics.size === 0 || !this.#lostDisks.chance(0.3)) return;
    const { isr, eligible } = this.#state;
    if (this.#metadata.broker(id).state !== 'fenced' || [...isr, ...eligible].includes(id)) return;
    for (const { topicPartition, topicId } of [...logs.directory.logs()]) {
      await logs.run(logs.directory.delete(topicPartition, topicId));
    }
  }

  /** An answer, or a question, takes a while. */
  #late(maxMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.#scheduler.after(this.#random.below(maxMs), resolve);
    });
  }

  /** Every node hears of the metadata, each when it gets to it. */
  #publish(): void {
    this.#checkInSync();
    for (const { partitions } of this.#metadata.image.topics.values()) {
      const { leader, leaderEpoch } = partitions[0]!;
      if (leader !== null) this.#leaders.set(leaderEpoch, leader);
    }
    for (const node of this.#nodes.values()) {
      const { incarnation } = node.logs.machine;
      this.#scheduler.after(this.#random.below(this.#random.pick([2, 20, 400])), () =>
        incarnation.deliver(() => {
          const isDeaf = node.deafUntilMs > this.#scheduler.nowMs;
          if (!isDeaf && node.manager?.outOfService === null)
            node.manager.follow(this.#metadata.image);
        }),
      );
    }
  }

  async #heal(): Promise<void> {
    this.#isHealed = true;
    this.#wires.mend();
    for (const node of this.#nodes.values()) node.deafUntilMs = 0;
    await this.#bringBack(Number.POSITIVE_INFINITY);
    for (let waited = 0; waited < 200 && !this.#isWhole; waited++) {
      if (waited === 100)
        this.#metadata.decide((image) => ({ records: electPreferred(image, 9), response: null }));
      for (const node of this.#nodes.values()) this.#beat(node);
      this.#publish();
      await this.#pass(500);
    }
    if (!this.#isWhole) this.problems.push('not all replicas are in sync when all is well');
  }

  get #isWhole(): boolean {
    const { isr, leader, replicas } = this.#state;
    const logs = this.#logs;
    const ends = new Set(logs.flatMap((log) => [log.flushedOffset, log.logEndOffset]));
    const counts = new Set([REPLICAS, replicas.length, isr.length, logs.length]);
    return leader !== null && counts.size === 1 && ends.size === 1;
  }

  get #logs(): Log[] {
    return [...this.#nodes.values()].flatMap(
      ({ manager }) => manager.partition(TOPIC, 0)?.log ?? [],
    );
  }

  /**
   * Whoever is in sync may lead next, so it has all that was promised, whatever the leader knows of
   * the set.
   */
  #checkInSync(): void {
    if (this.#promisedEnd === 0) return;
    for (const id of this.#state.isr) {
      const { manager, logs } = this.#nodes.get(id)!;
      const log = isRunning(logs) ? manager.partition(TOPIC, 0)?.log : undefined;
      if (log?.topicId !== this.#topicId || log.logEndOffset >= this.#promisedEnd) continue;
      this.problems.push(
        `node ${id} is in sync with ${log.logEndOffset} records of ${this.#promisedEnd}`,
      );
    }
  }

  async #check(): Promise<void> {
    if (this.problems.length > 0) return;
    if (this.#isCompacted) {
      await this.#checkKeys();
      return;
    }
    const start = Math.max(...this.#logs.map((log) => log.logStartOffset));
    const copies: string[] = [];
    for (const { id, manager, logs } of this.#nodes.values()) {
      const log = manager.partition(TOPIC, 0)?.log;
      if (log === undefined) continue;
      if (log.logStartOffset < this.#deletedBefore) {
        this.problems.push(`records before ${this.#deletedBefore} are back on node ${id}`);
      }
      const found = new Map<number, number>();
      let text = '';
      for (let at = log.logStartOffset; at < log.logEndOffset;) {
        const read = await logs.run(Promise.resolve(log.read(at, 100_000, log.logEndOffset)));
        if (!read.ok) throw new Error(read.detail);
        for (const batch of batchesOf(read.batches)) {
          found.set(batch.lastOffset, batch.maxTimestamp);
          if (batch.baseOffset >= start) text += Buffer.from(batch.bytes).toString('latin1');
        }
        at = read.nextOffset;
      }
      copies.push(text);
      for (const { offset: place, timestampMs } of this.#promised) {
        if (found.get(place) === timestampMs || place < log.logStartOffset) continue;
        this.problems.push(
          `record ${timestampMs} was promised at offset ${place}, where node ${id} has ${found.get(place)}`,
        );
      }
    }
    if (new Set(copies).size > 1) this.problems.push('the replicas hold different bytes');
  }

  /** Whoever waits is told, at the latest when the node stops. */
  #stop(): void {
    if (this.#leader !== undefined) this.#append(this.#leader);
    for (const { manager } of this.#nodes.values()) manager.stop(Errors.BROKER_STOPPING);
    const forgotten = [...this.#waiting].find(({ incarnation }) => incarnation.isAlive);
    if (forgotten === undefined) return;
    this.problems.push(`who waited for the record at ${forgotten.offset} was never told`);
  }

  /** All replicas have the same value of each key, and none older than what was promised. */
  async #checkKeys(): Promise<void> {
    const start = Math.max(...this.#logs.map((log) => log.logStartOffset));
    const promised = new Map<string, Promised>();
    for (const each of this.#promised.toSorted((a, b) => a.offset - b.offset)) {
      if (each.offset >= start) promised.set(keyOf(each.timestampMs), each);
    }
    const states = new Set<string>();
    for (const { id, manager, logs } of this.#nodes.values()) {
      const log = manager.partition(TOPIC, 0)?.log;
      if (log === undefined) continue;
      this.tombstoneDrops += log.tombstoneDrops;
      const newest = new Map<string, Promised>();
      for (let at = log.logStartOffset; at < log.logEndOffset;) {
        const read = await logs.run(Promise.resolve(log.read(at, 100_000, log.logEndOffset)));
        if (!read.ok) throw new Error(read.detail);
        for (const { baseOffset, recordCount, maxTimestamp } of batchesOf(read.batches)) {
          const found = { offset: baseOffset, timestampMs: maxTimestamp };
          if (recordCount > 0 && baseOffset >= start) newest.set(keyOf(maxTimestamp), found);
        }
        at = read.nextOffset;
      }
      for (const [key, { offset: place, timestampMs }] of promised) {
        const there = newest.get(key);
        const isThere = there !== undefined && there.offset >= place;
        // A later tombstone of that key may have come and gone.
        const isDeleted = there === undefined && this.#hasTombstone(key, timestampMs);
        if (isThere || isDeleted) continue;
        this.problems.push(
          `record ${timestampMs} of ${key} was promised at offset ${place}, node ${id} has ${JSON.stringify(there)}`,
        );
      }
      const values = [...newest].filter(([, { timestampMs }]) => !isTombstone(timestampMs));
      states.add(JSON.stringify(values.toSorted(([a], [b]) => (a < b ? -1 : 1))));
    }
    if (states.size > 1) this.problems.push(`the replicas differ: ${[...states].join(' and ')}`);
  }

  #hasTombstone(key: string, fromMs: number): boolean {
    for (let timestampMs = fromMs; timestampMs <= this.#records; timestampMs++) {
      if (keyOf(timestampMs) === key && isTombstone(timestampMs)) return true;
    }
    return false;
  }

  async #pass(ms: number): Promise<void> {
    await this.#scheduler.run(this.#scheduler.nowMs + ms);
  }
}

/** Records are known by their timestamps, and so are their keys. */
const keyOf = (timestampMs: number): string => `k${(timestampMs * 7) % 13}`;
const isTombstone = (timestampMs: number): boolean => timestampMs % 3 === 0;

const keyed = (timestampMs: number): Uint8Array =>
  keyedBatch([[keyOf(timestampMs), isTombstone(timestampMs) ? null : 'v'.repeat(20)]], {
    timestampMs,
  });

function compactSoon(logs: LogWorld): void {
  logs.topicConfig = {
    ...logs.topicConfig,
    cleanupPolicy: ['compact'],
    segmentBytes: 500,
    minCleanableDirtyRatio: 0,
    deleteRetentionMs: 300,
  };
  logs.config = { ...logs.config, cleanerBackoffMs: 100 };
}

const isRunning = ({ machine }: LogWorld): boolean =>
  machine.incarnation.isAlive && !machine.incarnation.isPaused;

function* batchesOf(pieces: readonly Uint8Array[]): Generator<BatchView> {
  for (const piece of pieces) {
    for (let position = 0; position < piece.length;) {
      const batch = new BatchView(piece, position);
      yield batch;
      position += batch.sizeInBytes;
    }
  }
}
