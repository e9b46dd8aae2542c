import { partitionName, type TopicPartition } from '../../base/model/ids.ts';
import type { AssignedPartition, OwnedPartition } from '../../base/rpc/generated/varve/v1/group.ts';
import { ReaderTable } from '../consumer/partition-reader.ts';
import { HeldPartition, type HeldRules, type Work } from './held-partition.ts';

/** What the shell is to do. It carries out one step at a time, and then calls `stepDone`. */
export type Step =
  /** Open a session, and call `joined`. */
  | { readonly kind: 'join' }
  /** Find where the partitions begin, `hold` them, call `onAssigned`, and `start` them. */
  | { readonly kind: 'acquire'; readonly partitions: readonly AssignedPartition[] }
  /** Call `onRevoked`, and commit. No work runs on these partitions. */
  | { readonly kind: 'release'; readonly partitions: readonly HeldPartition[] }
  /** Tell the coordinator what the member has. The rest goes to others. */
  | { readonly kind: 'confirm'; readonly partitions: readonly OwnedPartition[] }
  /** Release all partitions as for `release`, and then end the session. */
  | { readonly kind: 'leave'; readonly partitions: readonly HeldPartition[] }
  /** The member is closed. */
  | { readonly kind: 'end' };

/** Tells a partition from that of an older topic with the same name. */
export const partitionKey = ({ topicId, partition }: OwnedPartition): string =>
  `${topicId}/${partition}`;

/**
 * All decisions of a member of a group. Pure: the methods tell it what has happened, and `nextStep`
 * says what follows from the state as it is now. So the order of events does not matter, and a
 * newer assignment simply replaces an older one.
 */
export class MemberState {
  readonly held: ReaderTable<HeldPartition> = new ReaderTable();
  readonly #rules: HeldRules;
  /** A member rests when it has had no loop for a session timeout. */
  #goal: 'read' | 'rest' | 'close' = 'read';
  #hasSession = false;
  /** The newest assignment. */
  #assigned = new Map<string, AssignedPartition>();
  #isConfirmed = true;
  #step: Step | undefined;
  #loop: 'not yet' | 'running' | 'ended' = 'not yet';
  /** The newest loop is a `run`, whose records finish in any order. */
  #wasConcurrent = false;
  #isStopped = false;
  /** Kept until a loop has thrown it. */
  #failure: { readonly error: unknown } | undefined;
  /** After a failure the member neither joins nor takes partitions until the next loop. */
  #isBlocked = false;
  #waitsForBegun = true;
  #hasStoppedWaiting = false;
  readonly #paused = new Set<string>();
  /** `metTo` of the partitions that this member has held before. */
  readonly #metBefore = new Map<string, number>();
  /** The partitions given back when the member went idle, until it joins again. */
  #givenBack: readonly HeldPartition[] = [];
  #recalls = 0;
  /** Revoked partitions leave together, until that has taken too long. */
  #revocation: 'none' | 'together' | 'one by one' = 'none';

  constructor(rules: HeldRules) {
    this.#rules = {
      ...rules,
      dropFetched: (held) => {
        this.#recalls++;
        rules.dropFetched(held);
      },
    };
  }

  get isClosing(): boolean {
    return this.#goal === 'close';
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  /** `close` has waited as long as it may. */
  get hasStoppedWaiting(): boolean {
    return this.#hasStoppedWaiting;
  }

  get failure(): { readonly error: unknown } | undefined {
    return this.#failure;
  }

  /**
   * The member should `rest` if this lasts. One that has not begun its first loop yet keeps its
   * partitions.
   */
  get isUnused(): boolean {
    const isOver = this.#loop === 'ended' || (this.#isBlocked && this.#loop === 'not yet');
    return isOver && this.#goal === 'read';
  }

  /** Rises whenever records that were handed out, and not begun, are taken back. */
  get recalls(): number {
    return this.#recalls;
  }

  /** Revoked partitions wait for each other. Call `releaseSeparately` if this lasts. */
  get isRevokingTogether(): boolean {
    return this.#revocation === 'together';
  }

  /** From now on each revoked partition goes to its next owner as soon as it is idle. */
  releaseSeparately(): void {
    if (this.isRevokingTogether) this.#revocation = 'one by one';
  }

  /** The next step; undefined if there is nothing to do, or a step is under way. */
  nextStep(): Step | undefined {
    if (this.#step !== undefined) return undefined;
    this.#step = this.#decide();
    if (this.#step?.kind === 'confirm') this.#isConfirmed = true;
    if (this.#step?.kind === 'join') this.#givenBack = [];
    if (this.#step?.kind === 'leave' && this.#goal === 'rest')
      this.#givenBack = this.#step.partitions.filter(({ isLost }) => !isLost);
    return this.#step;
  }

  /** A partition that the member has given back only because it had no loop. */
  givenBack({ topic, partition }: TopicPartition): HeldPartition | undefined {
    if (this.isClosing) return undefined;
    return this.#givenBack.find((held) => held.topic === topic && held.partition === partition);
  }

  /** Whether the application can have got a record, also before it lost and regained the partition. */
  hasMet(held: HeldPartition, offset: number): boolean {
    return held.hasMet(offset) || offset < (this.#metBefore.get(partitionKey(held)) ?? 0);
  }

  /** The step is over, whether it has succeeded or not: other members wait for the partitions. */
  stepDone(): void {
    const step = this.#step!;
    this.#step = undefined;
    if (step.kind === 'leave') this.sessionEnded();
    if (step.kind === 'release' && this.#hasSession) this.#isConfirmed = false;
    const isReleased = step.kind === 'release' || step.kind === 'leave';
    const unstarted = this.held.all.filter(({ isStarted }) => !isStarted);
    for (const held of isReleased ? step.partitions : unstarted) this.#remove(held);
    this.#openOrClose();
  }

  joined(): void {
    this.#hasSession = true;
  }

  assigned(partitions: readonly AssignedPartition[]): void {
    this.#assigned = new Map(partitions.map((each) => [partitionKey(each), each]));
    this.#isConfirmed = false;
    this.#openOrClose();
  }

  /** Others may read the partitions already, so nothing more is committed for them. */
  sessionEnded(): void {
    this.#hasSession = false;
    this.#assigned = new Map();
    this.#isConfirmed = true;
    for (const held of this.held.all) held.isLost = true;
    this.#openOrClose();
  }

  /**
   * Holds those of the partitions that the member is still to read. They can be moved, and are not
   * read before `start`.
   */
  hold(partitions: readonly AssignedPartition[], starts: readonly number[]): HeldPartition[] {
    return partitions.flatMap((each, at) => {
      if (this.#goal !== 'read' || !this.#assigned.has(partitionKey(each))) return [];
      const held = new HeldPartition(each, starts[at]!, this.#rules);
      this.held.add(held);
      return held;
    });
  }

  start(partitions: readonly HeldPartition[]): void {
    for (const held of partitions) held.isStarted = true;
    this.#openOrClose();
  }

  loopBegan(kind: 'in order' | 'concurrent'): void {
    this.#loop = 'running';
    this.#wasConcurrent = kind === 'concurrent';
    if (this.#isStopped || this.#failure !== undefined) return;
    this.#isBlocked = false;
    this.#goal = 'read';
    this.#openOrClose();
  }

  /** The next loop begins with the first record that is not finished. */
  loopEnded(): void {
    this.#loop = 'ended';
    for (const held of this.held.all) held.recall();
  }

  /** False if an earlier failure waits for a loop, which will not throw this one. */
  fail(error: unknown): boolean {
    this.#isBlocked = true;
    if (this.#failure !== undefined) return false;
    this.#failure = { error };
    return true;
  }

  /** Throws the failure, once. */
  throwFailure(): void {
    const failure = this.#failure;
    if (failure === undefined) return;
    this.#failure = undefined;
    throw failure.error;
  }

  stop(): void {
    this.#isStopped = true;
    this.#openOrClose();
  }

  rest(): void {
    if (this.isUnused) this.#goal = 'rest';
    this.#openOrClose();
  }

  close(): void {
    this.#goal = 'close';
    this.stop();
  }

  /** False if the work must not begin: its records come again, here or at another member. */
  beginWork(work: Work): boolean {
    if (work.held.isPaused || !work.held.start(work)) return false;
    work.isAwaited = true;
    work.held.awaitedCount++;
    return true;
  }

  endWork(work: Work, isFinished: boolean): void {
    stopAwaiting(work);
    work.held.end(work, isFinished);
  }

  /** As `HeldPartition.suspend`. The member may give up the partition before the retry. */
  suspendWork(work: Work): boolean {
    stopAwaiting(work);
    return work.held.suspend(work);
  }

  /**
   * The member no longer waits for this work. Its records count only if it finishes before the last
   * commit.
   */
  abandon(work: Work): void {
    stopAwaiting(work);
    this.#waitsForBegun &&= !work.held.hasBegunRecords;
  }

  /** Tells whether the member was waiting for any work. */
  abandonAll(): boolean {
    const wasBusy = !this.held.all.every((held) => this.#isIdle(held));
    this.#waitsForBegun = false;
    this.#hasStoppedWaiting = true;
    return wasBusy;
  }

  /** The application says that a record is processed. */
  approve(held: HeldPartition, offset: number): void {
    held.approve(offset, !this.#wasConcurrent);
  }

  /** Approves a record and all before it. In `run`, other handlers have the earlier ones. */
  approveThrough(held: HeldPartition, offset: number): void {
    if (!this.#wasConcurrent) held.finishBefore(offset);
    this.approve(held, offset);
  }

  /** Counts also for partitions that the member gets later. */
  setPaused(names: readonly string[], isPaused: boolean): void {
    for (const name of names) {
      if (isPaused) this.#paused.add(name);
      else this.#paused.delete(name);
    }
    this.#openOrClose();
  }

  #decide(): Step | undefined {
    const { all } = this.held;
    if (this.#goal !== 'read') {
      if (!all.every((held) => this.#isIdle(held))) return undefined;
      if (this.#hasSession || all.length > 0) return { kind: 'leave', partitions: [...all] };
      return this.#goal === 'close' ? { kind: 'end' } : undefined;
    }
    const revoked = all.filter((held) => !this.#isKept(held));
    const idle = revoked.filter((held) => this.#isIdle(held));
    if (idle.length < revoked.length && this.#revocation !== 'one by one') return undefined;
    if (idle.length > 0) return { kind: 'release', partitions: idle };
    // Joins last: a member still working on lost partitions would get new ones, and not read them.
    if (!this.#hasSession) return this.#isBlocked || this.#isStopped ? undefined : { kind: 'join' };
    // By name: the partition of a recreated topic waits for that of the old one.
    const added = [...this.#assigned.values()].filter(
      ({ topic, partition }) => this.held.get(topic, partition) === undefined,
    );
    if (added.length > 0 && !this.#isBlocked) return { kind: 'acquire', partitions: added };
    if (this.#isConfirmed) return undefined;
    const owned = [...this.#assigned.values(), ...revoked];
    return {
      kind: 'confirm',
      partitions: owned.map(({ topicId, partition }) => ({ topicId, partition })),
    };
  }

  #isKept(held: HeldPartition): boolean {
    return this.#goal === 'read' && !held.isLost && this.#assigned.has(partitionKey(held));
  }

  #isIdle(held: HeldPartition): boolean {
    if (held.hasBegunRecords && this.#waitsForBegun) return false;
    return held.awaitedCount === 0 || this.#hasStoppedWaiting;
  }

  /**
   * Resumes each partition that may be read. Pauses the others and recalls their queued records.
   */
  #openOrClose(): void {
    const step = this.#step;
    const leaving = new Set(
      step?.kind === 'release' || step?.kind === 'leave' ? step.partitions : [],
    );
    for (const held of this.held.all) {
      const isWanted = !this.#isStopped && !this.#paused.has(partitionName(held));
      const isOpen = isWanted && held.isStarted && this.#isKept(held) && !leaving.has(held);
      if (!isOpen && !held.isPaused) held.recall();
      held.isPaused = !isOpen;
    }
    const isRevoking =
      this.#goal === 'read' &&
      this.#hasSession &&
      !this.held.all.every((held) => this.#isKept(held));
    if (!isRevoking) this.#revocation = 'none';
    else if (this.#revocation === 'none') this.#revocation = 'together';
  }

  #remove(held: HeldPartition): void {
    this.held.remove(held);
    held.isLost = true;
    const key = partitionKey(held);
    this.#metBefore.set(key, Math.max(held.metTo, this.#metBefore.get(key) ?? 0));
    // The group has reassigned it to this member already, with an offset from before the last
    // commit.
    const again = this.#assigned.get(key);
    if (again === undefined || held.stored === undefined) return;
    const { offset: committedOffset, metadata: committedMetadata } = held.stored;
    this.#assigned.set(key, {
      ...again,
      committedOffset,
      committedMetadata,
      committedLeaderEpoch: held.leaderEpoch,
    });
  }
}

function stopAwaiting(work: Work): void {
  if (work.isAwaited) work.held.awaitedCount--;
  work.isAwaited = false;
}
