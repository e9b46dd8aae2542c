import { Errors } from '../../src/base/model/errors.ts';
import { ClassicGroup } from '../../src/core/group/classic-group.ts';
import type { JoinGroupResult, SyncGroupResult } from '../../src/core/group/classic-messages.ts';
import type { StoredGroup } from '../../src/core/group/group-records.ts';
import { SimulatedRandom } from '../simulation/env/simulated-random.ts';

const PARTITIONS = 6;
const SESSION_MS = 6_000;
const REBALANCE_MS = 10_000;

/** A consumer as Kafka's clients behave: it joins, fetches its part, and says that it is there. */
class Consumer {
  readonly name: string;
  readonly instanceId: string | null;
  isAlive = true;
  memberId = '';
  generation = -1;
  phase: 'out' | 'waits' | 'joined' | 'works' = 'out';
  isLeader = false;
  skipsAssignment = false;
  members: readonly string[] = [];
  owned: readonly number[] = [];
  /** Answers to what it asked before it started anew mean nothing to it. */
  life = 0;

  constructor(name: string, instanceId: string | null) {
    this.name = name;
    this.instanceId = instanceId;
  }

  get claim() {
    return { memberId: this.memberId, instanceId: this.instanceId };
  }

  forget(): void {
    this.life++;
    this.phase = 'out';
    this.owned = [];
  }
}

/** One group under a seed: members come, die, leave and lose answers, and the coordinator moves. */
export class ClassicGroupRun {
  readonly problems: string[] = [];
  commits = 0;
  rebalances = 0;
  readonly #random: SimulatedRandom;
  readonly #consumers: Consumer[] = [];
  #group: ClassicGroup;
  #stored: StoredGroup | null = null;
  #nowMs = 0;
  #ids = 0;
  #highest = 0;
  /** Who was given a partition, by generation. */
  readonly #owners = new Map<string, string>();
  #isCalm = false;

  constructor(seed: number) {
    this.#random = new SimulatedRandom(seed);
    this.#group = this.#coordinator();
    for (let at = 0; at < 4; at++) {
      this.#consumers.push(new Consumer(`c${at}`, at === 0 ? 'static' : null));
    }
  }

  run(): void {
    for (let step = 0; step < 300; step++) this.#step();
    this.#isCalm = true;
    for (const each of this.#consumers) if (!each.isAlive) each.phase = 'out';
    for (let step = 0; step < 400; step++) this.#step();
    this.#checkEnd();
  }

  #step(): void {
    const random = this.#random;
    this.#pass(random.between(1, random.pick([100, 1_000, this.#isCalm ? 1_000 : 8_000])));
    for (const consumer of this.#consumers) {
      if (!this.#isCalm && random.chance(0.05)) this.#upset(consumer);
      if (consumer.isAlive && (this.#isCalm || random.chance(0.7))) this.#act(consumer);
    }
    this.#checkCoverage();
    if (this.#isCalm || !random.chance(0.03)) return;
    this.#group.abandon(Errors.NOT_COORDINATOR, this.#nowMs);
    this.#group = this.#coordinator();
  }

  #coordinator(): ClassicGroup {
    const settings = { maxSize: 5, initialRebalanceDelayMs: this.#random.pick([0, 500]) };
    const store = (group: Omit<StoredGroup, 'changedMs'>): void => {
      this.#stored = { ...group, changedMs: 0 };
    };
    return new ClassicGroup('g', settings, store, this.#stored, this.#nowMs);
  }

  #pass(ms: number): void {
    const untilMs = this.#nowMs + ms;
    for (let dueMs = this.#group.deadlineMs; dueMs <= untilMs; dueMs = this.#group.deadlineMs) {
      this.#nowMs = Math.max(this.#nowMs, dueMs);
      this.#group.expire(this.#nowMs);
      if (this.#group.deadlineMs <= dueMs) {
        this.problems.push('a deadline that has passed is still there');
        break;
      }
    }
    this.#nowMs = untilMs;
  }

  #upset(consumer: Consumer): void {
    switch (this.#random.below(3)) {
      case 0:
        consumer.isAlive = !consumer.isAlive;
        consumer.forget();
        if (consumer.isAlive) consumer.memberId = '';
        break;
      case 1:
        if (!consumer.isAlive || consumer.memberId === '') break;
        this.#group.leave([consumer.claim], this.#nowMs);
        consumer.forget();
        consumer.memberId = '';
        break;
      default:
        // The answer is lost: it asks again.
        if (consumer.phase === 'waits') consumer.forget();
    }
  }

  #act(consumer: Consumer): void {
    if (consumer.phase === 'out') this.#join(consumer);
    else if (consumer.phase === 'joined') this.#sync(consumer);
    else if (consumer.phase === 'works') this.#work(consumer);
  }

  #join(consumer: Consumer): void {
    consumer.phase = 'waits';
    const { life } = consumer;
    const protocols = ['range', 'sticky'].map((name) => ({
      name,
      metadata: Buffer.from(consumer.name),
    }));
    const request = {
      ...consumer.claim,
      clientId: consumer.name,
      clientHost: 'h',
      protocolType: 'consumer',
      protocols,
      sessionTimeoutMs: SESSION_MS,
      rebalanceTimeoutMs: REBALANCE_MS,
      needsKnownId: true,
      canSkipAssignment: true,
      newMemberId: `${consumer.name}-${this.#ids++}`,
    };
    this.#group.join(request, this.#nowMs, (response) => {
      if (consumer.life === life) this.#joined(consumer, response);
    });
  }

  #joined(consumer: Consumer, response: JoinGroupResult): void {
    const { error, memberId, generation, leaderId } = response;
    consumer.phase = 'out';
    if (error === Errors.MEMBER_ID_REQUIRED) consumer.memberId = memberId;
    if (error === Errors.UNKNOWN_MEMBER_ID || error === Errors.FENCED_INSTANCE_ID)
      consumer.memberId = '';
    if (error !== Errors.NONE) return;
    if (generation < this.#highest) {
      this.problems.push(`generation ${generation} began after ${this.#highest}`);
    }
    if (generation > this.#highest) this.rebalances++;
    this.#highest = generation;
    Object.assign(consumer, {
      phase: 'joined',
      memberId,
      generation,
      isLeader: leaderId === memberId,
    });
    consumer.skipsAssignment = response.skipsAssignment;
    consumer.members = response.members.map((member) => member.memberId);
  }

  #sync(consumer: Consumer): void {
    consumer.phase = 'waits';
    const { life, members, generation } = consumer;
    const shares = new Map<string, Uint8Array>();
    if (consumer.isLeader && !consumer.skipsAssignment) {
      for (const [at, member] of members.entries()) {
        const part = Array.from({ length: PARTITIONS }, (_, index) => index);
        shares.set(
          member,
          Uint8Array.from([255, ...part.filter((p) => p % members.length === at)]),
        );
      }
    }
    const protocol = { protocolType: 'consumer', protocol: null, assignments: shares };
    const request = { ...consumer.claim, generation, ...protocol };
    this.#group.sync(request, this.#nowMs, (response) => {
      if (consumer.life === life) this.#synced(consumer, response);
    });
  }

  #synced(consumer: Consumer, { error, assignment }: SyncGroupResult): void {
    consumer.phase = 'out';
    if (error === Errors.UNKNOWN_MEMBER_ID || error === Errors.FENCED_INSTANCE_ID)
      consumer.memberId = '';
    if (error !== Errors.NONE) return;
    consumer.phase = 'works';
    consumer.owned = [...assignment.subarray(1)];
    for (const partition of consumer.owned) {
      const key = `${consumer.generation}/${partition}`;
      const owner = this.#owners.get(key) ?? consumer.name;
      this.#owners.set(key, owner);
      if (owner !== consumer.name) {
        this.problems.push(`${owner} and ${consumer.name} have partition ${key}`);
      }
    }
  }

  #work(consumer: Consumer): void {
    const { claim, generation } = consumer;
    const isCommit = this.#random.chance(0.5);
    const error = isCommit
      ? this.#group.checkCommit(claim, generation, this.#nowMs)
      : this.#group.heartbeat(claim, generation, this.#nowMs);
    if (error === Errors.NONE) {
      if (!isCommit) return;
      this.commits++;
      if (generation !== this.#highest) {
        this.problems.push(`a commit of generation ${generation} counts in ${this.#highest}`);
      }
      return;
    }
    consumer.forget();
    if (error === Errors.UNKNOWN_MEMBER_ID || error === Errors.FENCED_INSTANCE_ID)
      consumer.memberId = '';
  }

  /** When everybody works in the newest generation, nothing is left out. */
  #checkCoverage(): void {
    const isSettled = this.#consumers.every(
      ({ isAlive, phase, generation }) =>
        isAlive && phase === 'works' && generation === this.#highest,
    );
    const owned = new Set(this.#consumers.flatMap((consumer) => consumer.owned));
    if (!isSettled || this.#group.state !== 'Stable' || owned.size === PARTITIONS) return;
    this.problems.push(`in generation ${this.#highest} only ${[...owned]} are read`);
  }

  /** After the storm everybody who lives has a part, and all partitions are read. */
  #checkEnd(): void {
    const alive = this.#consumers.filter((consumer) => consumer.isAlive);
    if (alive.some((consumer) => consumer.phase !== 'works')) {
      const phases = alive.map(({ name, phase }) => `${name} ${phase}`);
      this.problems.push(`the group does not settle: ${this.#group.state}, ${phases.join(', ')}`);
      return;
    }
    const owned = alive.flatMap((consumer) => consumer.owned).sort((a, b) => a - b);
    const all = Array.from({ length: alive.length === 0 ? 0 : PARTITIONS }, (_, index) => index);
    if (owned.join() !== all.join()) this.problems.push(`in the end partitions ${owned} are read`);
  }
}
