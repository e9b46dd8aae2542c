import { type AsyncScope, currentScopes, runInScope } from '../../base/env/async-scopes.ts';
import type { Timer } from '../../base/env/ports.ts';
import type { Warning } from '../../base/model/client-warnings.ts';
import type { TopicPartition } from '../../base/model/ids.ts';
import type { AssignedPartition } from '../../base/rpc/generated/varve/v1/group.ts';
import type { FetchedPartition } from '../../base/rpc/generated/varve/v1/log.codec.ts';
import type { GroupConsumerOptions } from '../api/group.ts';
import type { Serialization } from '../api/serialization.ts';
import type { ClientEnv } from '../client-env.ts';
import type { BatchSource } from '../consumer/consumer-pullers.ts';
import { Fetcher, type FetcherDeps } from '../consumer/fetcher.ts';
import type { PartitionReader } from '../consumer/partition-reader.ts';
import { argumentError, closedError, VarveError } from '../errors.ts';
import { every } from '../every.ts';
import { quietResolvers } from '../quiet-resolvers.ts';
import { type Committer, GroupCommits } from './group-commits.ts';
import type { GroupSettings } from './group-options.ts';
import { GroupSession, type MemberClaim } from './group-session.ts';
import { type GroupDeps, GroupStart } from './group-start.ts';
import type { HeldPartition } from './held-partition.ts';
import { LateCommits } from './late-commit.ts';
import { checkGap, missedTombstones } from './lost-records.ts';
import { MemberState, type Step } from './member-state.ts';
import { findMovedStore } from './moved-stores.ts';

type Options = GroupConsumerOptions<Serialization, Serialization>;
type Hook = Options['onAssigned'];

/** Time left for `onRevoked` and the last commit after the signal of `close` aborts. */
const LAST_STEPS_MS = 2_000;

/** Idle revoked partitions wait so long for busy ones, so that most rebalances take one step. */
const REVOKE_TOGETHER_MS = 1_000;

/** A way of reading: a loop, or `run`. A member has one at a time. */
export interface View {
  readonly kind: 'in order' | 'concurrent';
  /** The state has changed. */
  onChange(): void;
  /** `close` was called from within these scopes. The member must not wait for their work. */
  onClosedBy(scopes: readonly AsyncScope[]): void;
  /** The work that runs no longer counts: all of it, or that on lost partitions. */
  onAbort(reason: unknown, which: 'all' | 'lost'): void;
}

/** The I/O shell of a member: runs the steps of `MemberState`, and feeds it events and timeouts. */
export class GroupDriver {
  readonly state: MemberState;
  readonly start: GroupStart;
  readonly commits: GroupCommits;
  readonly lateCommits: LateCommits;
  readonly fetcher: Fetcher;
  readonly settings: GroupSettings;
  readonly #options: Options;
  readonly #env: ClientEnv;
  readonly #deps: GroupDeps;
  readonly #committer: Committer | undefined;
  readonly #done = quietResolvers<void>();
  readonly #closed = Promise.withResolvers<void>();
  /** Run when the member is closed. */
  readonly #cleanups: (() => void)[];
  #session: GroupSession | undefined;
  /** The session that waits for the response to its last commit. */
  #leaving: GroupSession | undefined;
  #view: View | undefined;
  /** The hook that runs. */
  #hook: (AsyncScope & { readonly isAssigning: boolean; abandon(): void }) | undefined;
  #stopCommitting: (() => void) | undefined;
  #restTimer: Timer | undefined;
  #revocationTimer: Timer | undefined;
  #closeFailure: { readonly error: unknown } | undefined;
  #isOutOfTime = false;
  #isEnded = false;

  constructor(
    settings: GroupSettings,
    options: Options,
    env: ClientEnv,
    deps: GroupDeps & FetcherDeps,
    committer?: Committer,
  ) {
    this.#committer = committer;
    this.settings = settings;
    this.#options = options;
    this.#env = env;
    this.#deps = deps;
    const { isManual, fetching } = this.settings;
    this.state = new MemberState({ isManual, dropFetched: (held) => this.fetcher.stop(held) });
    const { held } = this.state;
    const check = settings.stopsAtLoss
      ? (reader: PartitionReader) => checkGap(deps.admin, settings.session.group, reader, held.all)
      : undefined;
    const checkResponse = (reader: PartitionReader, fetched: FetchedPartition): void =>
      this.#checkTombstones(reader as HeldPartition, fetched);
    const groupProgress = {
      committedOffsets: (topic: string) => this.start.committedOffsets(topic),
      isTransactional: committer !== undefined,
      holdsCommits: () => isManual || held.all.some((each) => each.hasBegunRecords),
    };
    const checks = { checkGap: check, checkResponse, groupProgress };
    const member = { isAssigned: true, group: settings.session.group };
    this.fetcher = new Fetcher(fetching, env, { ...deps, ...member, ...checks }, held);
    this.start = new GroupStart(this.settings, options.topics, deps);
    this.commits = new GroupCommits(
      () => held.all,
      (commits) => this.#session!.commit(commits),
      (err) =>
        this.#warn(
          err,
          'a rebalance will repeat the records that finish out of order; raise offset.metadata.max.bytes to 4096',
        ),
      committer,
    );
    this.lateCommits = new LateCommits(settings.session.group, this.commits, deps);
    const topics = (): Set<string> => new Set(held.all.map(({ topic }) => topic));
    this.#cleanups = [
      deps.metadata.keepFresh(topics),
      deps.metadata.onChange(async () => {
        const subscribes = (topic: string): boolean => this.start.subscribes(topic);
        const moved = await findMovedStore(deps, settings.session.group, topics(), subscribes);
        if (moved === undefined || this.state.isClosing) return;
        this.#fail(moved);
        this.update();
      }),
      () => this.fetcher.close(),
      deps.onClosed,
    ];
    this.#whenAborted(options.signal, (reason) => this.#view?.onAbort(reason, 'all'));
    this.#commitLater();
    this.update();
  }

  /** Begins a way of reading, which lasts until the source is ended. */
  open(view: View): BatchSource {
    if (this.state.isClosing) throw closedError('consumer');
    if (this.#view !== undefined) {
      throw argumentError('the consumer is being read already; use one consumer for each loop');
    }
    this.#view = view;
    this.state.loopBegan(view.kind);
    this.update();
    const { buffer } = this.fetcher;
    return {
      take: () => {
        this.checkSession();
        return buffer.take();
      },
      putBack: (batch) => this.fetcher.putBack(batch),
      wait: async () => {
        if (!this.isInterrupted) await buffer.whenArrived();
        return true;
      },
      advance: (reader, offset) => buffer.advance(reader, offset),
      end: (failure) => {
        this.#view = undefined;
        // The loop has ended for another reason. There may be no next one.
        if (this.state.failure !== undefined) this.#warnOfFailure(this.state.failure.error);
        this.state.loopEnded();
        this.update();
        if (failure !== undefined) this.#done.reject(failure.error);
        else this.#settleIfStopped();
      },
    };
  }

  /** The view must end: with the error of `throwIfFailed`, or else quietly. */
  get isInterrupted(): boolean {
    return (
      this.state.isStopped ||
      this.state.failure !== undefined ||
      this.#options.signal?.aborted === true
    );
  }

  throwIfFailed(): void {
    this.state.throwFailure();
    if (!this.state.isStopped) this.#options.signal?.throwIfAborted();
  }

  /**
   * After a process freeze, records arrive before any timer fires, but may be reassigned by now.
   */
  checkSession(): void {
    this.#session?.expireIfSilent();
  }

  /** Under this name the member has all its partitions that are not lost. */
  get claim(): MemberClaim | undefined {
    return this.#session?.claim;
  }

  /** Gives up all partitions without a commit, and joins again. */
  rejoin(reason: string): void {
    this.#session?.expel(reason);
  }

  /** Must be called after every change of the state. */
  update(): void {
    if (this.#isEnded) return;
    this.fetcher.wake();
    this.fetcher.buffer.wake();
    this.#view?.onChange();
    this.#watchState();
    const step = this.state.nextStep();
    if (step !== undefined) void this.#carryOut(step);
  }

  get done(): Promise<void> {
    return this.#done.promise;
  }

  stop(): void {
    this.state.stop();
    this.update();
    this.#settleIfStopped();
  }

  /** A member that closes is done only when it has left. */
  #settleIfStopped(): void {
    if (this.state.isStopped && !this.state.isClosing && this.#view === undefined)
      this.#done.resolve();
  }

  close(signal: AbortSignal | undefined): Promise<void> {
    if (this.#isEnded) return this.#closed.promise;
    if (!this.state.isClosing) {
      this.state.close();
      this.start.close();
      this.#unlessEnded(this.settings.closeTimeoutMs, () => this.#stopWaiting());
    }
    const scopes = currentScopes();
    this.#view?.onClosedBy(scopes);
    if (this.#hook !== undefined && scopes.includes(this.#hook)) this.#hook.abandon();
    this.#whenAborted(signal, () => {
      this.#unlessEnded(LAST_STEPS_MS, () => this.#giveUp());
      this.#stopWaiting();
    });
    this.update();
    return this.#closed.promise;
  }

  async #carryOut(step: Step): Promise<void> {
    try {
      // A join would make a late commit fail, and after the end the client may close.
      const { settled } = this.lateCommits;
      if (settled !== undefined && (step.kind === 'join' || step.kind === 'end')) await settled;
      if (step.kind === 'end') return this.#end();
      // Synchronous: the list confirms the newest assignment, which the next message may replace.
      if (step.kind === 'confirm') this.#session!.owns(step.partitions);
      else if (step.kind === 'join') await this.#join();
      else if (step.kind === 'acquire') await this.#acquire(step.partitions);
      else if (step.kind === 'release') await this.#release(step.partitions);
      else await this.#leave(step.partitions);
    } catch (error) {
      if (!this.state.isClosing) this.#fail(error);
      else this.#failToClose(error, step);
    }
    this.state.stepDone();
    this.update();
  }

  async #join(): Promise<void> {
    await this.start.prepare();
    if (this.#committer !== undefined && !this.state.isClosing) await this.#committer.prepare();
    if (this.state.isClosing) return;
    this.state.joined();
    this.fetcher.growths.forgetCommits();
    this.#session = new GroupSession(this.settings.session, this.#env, this.#deps, {
      onAssigned: (partitions) => {
        this.state.assigned(partitions);
        this.update();
      },
      onExpelled: (err) => {
        this.#warn(
          err,
          'the member has lost its partitions; records since its last commit come again',
        );
        this.#sessionEnded(err);
      },
      onFailed: (error) => {
        this.#fail(error);
        this.#sessionEnded(error);
      },
    });
  }

  /** @throws VarveError if the group has missed deletions, and may not go on without them */
  #checkTombstones(
    held: HeldPartition,
    { tombstonesFrom, compactedTo = 0 }: FetchedPartition,
  ): void {
    if (tombstonesFrom === undefined || !held.missesTombstones(tombstonesFrom, compactedTo)) return;
    const { stopsAtLoss, fetching, session } = this.settings;
    const err = missedTombstones(session.group, held);
    if (stopsAtLoss || fetching.onOutOfRange === 'error') throw err;
    held.tombstonesSeenTo = tombstonesFrom;
    this.#warn(err, 'records were deleted before they were read; reading on without them');
  }

  #sessionEnded(reason: unknown): void {
    this.#session = undefined;
    this.state.sessionEnded();
    this.#view?.onAbort(reason, 'lost');
    this.update();
  }

  async #acquire(partitions: readonly AssignedPartition[]): Promise<void> {
    const starts = await this.start.startsOf(partitions);
    // The state repeats the step, with the newest assignment.
    if (starts === undefined) return;
    // The state leaves out what the member has lost meanwhile.
    const held = this.state.hold(partitions, starts);
    if (await this.#call(this.#options.onAssigned, held, true)) this.state.start(held);
  }

  async #release(partitions: readonly HeldPartition[]): Promise<void> {
    await this.#call(this.#options.onRevoked, partitions, false);
    // The next owners begin at the last commit.
    await this.commits.store().catch((err: unknown) => this.#warnOfCommit(err));
  }

  async #leave(partitions: readonly HeldPartition[]): Promise<void> {
    let isFlushed = false;
    try {
      await this.#call(this.#options.onRevoked, partitions, false);
      isFlushed = true;
    } finally {
      // A hook that fails prevents the last commit, but the member must not keep its partitions.
      await this.commits
        .storeLast(isFlushed ? partitions : [], async (commits) => {
          this.#leaving = this.#session;
          this.#session = undefined;
          this.state.sessionEnded();
          await this.#leaving?.leave(commits);
        })
        .catch((err: unknown) => this.#warnOfCommit(err));
    }
  }

  /** False if the member has stopped waiting for the hook. */
  async #call(hook: Hook, held: readonly HeldPartition[], isAssigning: boolean): Promise<boolean> {
    // A hook never runs within a call of the application, such as `close`.
    await Promise.resolve();
    if (hook === undefined || held.length === 0) return true;
    if (this.#isOutOfTime) return false;
    const { promise: abandoned, resolve } = Promise.withResolvers<boolean>();
    const scope = { isOver: false, isAssigning, abandon: () => resolve(false) };
    this.#hook = scope;
    try {
      const done = runInScope(scope, async () => await hook(held.map(placeOf)));
      const isDone = await Promise.race([done.then(() => true), abandoned]);
      if (!isDone) done.catch((err: unknown) => this.#warnOfFailure(err));
      return isDone;
    } finally {
      scope.isOver = true;
      this.#hook = undefined;
    }
  }

  #stopWaiting(): void {
    const text =
      'the consumer is closed, and has stopped waiting for this record, which comes again';
    if (this.state.abandonAll()) {
      const { closeTimeoutMs, session } = this.settings;
      this.#deps.logger.warn(
        { group: session.group, closeTimeoutMs },
        'close has stopped waiting for work on records; they come again',
      );
    }
    this.#view?.onAbort(new VarveError('CLOSED', text), 'all');
    if (this.#hook?.isAssigning) this.#hook.abandon();
    this.update();
  }

  /**
   * Neither a hook nor the coordinator holds up `close` any longer. The coordinator ends the
   * session by itself.
   */
  #giveUp(): void {
    this.#isOutOfTime = true;
    this.#hook?.abandon();
    (this.#session ?? this.#leaving)?.abort();
    this.#committer?.abort();
    this.lateCommits.abort(closedError('consumer'));
    this.#deps.logger.warn(
      { group: this.settings.session.group },
      'close has stopped waiting for the last commit; records since the one before come again',
    );
  }

  #unlessEnded(ms: number, action: () => void): void {
    const timer = this.#env.timers.after(ms, action);
    this.#cleanups.push(() => timer.cancel());
  }

  #end(): void {
    this.#isEnded = true;
    this.#stopCommitting?.();
    for (const cleanup of this.#cleanups) cleanup();
    for (const end of [this.#closed, this.#done]) {
      if (this.#closeFailure === undefined) end.resolve();
      else end.reject(this.#closeFailure.error);
    }
  }

  #watchState(): void {
    const { state } = this;
    const { sessionTimeoutMs } = this.settings.session;
    // A member without a loop gives its partitions back.
    this.#restTimer = this.#ifLasting(state.isUnused, this.#restTimer, sessionTimeoutMs, () =>
      state.rest(),
    );
    this.#revocationTimer = this.#ifLasting(
      state.isRevokingTogether,
      this.#revocationTimer,
      REVOKE_TOGETHER_MS,
      () => state.releaseSeparately(),
    );
  }

  /** Keeps a timer running while a condition holds. */
  #ifLasting(
    holds: boolean,
    timer: Timer | undefined,
    ms: number,
    change: () => void,
  ): Timer | undefined {
    if (!holds) return void timer?.cancel();
    return (
      timer ??
      this.#env.timers.after(ms, () => {
        change();
        this.update();
      })
    );
  }

  /** A member with nothing to store gives up its own timer, and shares one with the others. */
  #commitLater(): void {
    const { timers } = this.#env;
    const { commitIntervalMs } = this.settings;
    const commit = async (): Promise<void> => {
      this.#stopCommitting?.();
      await this.commits.store().catch((err: unknown) => this.#warnOfCommit(err));
      if (!this.#isEnded) this.#commitLater();
    };
    const timer = timers.after(commitIntervalMs, () => {
      if (this.commits.isDue) return void commit();
      this.#stopCommitting = every(timers, commitIntervalMs, () => {
        if (this.commits.isDue) void commit();
      });
    });
    // The session keeps the process alive, as long as there is one.
    timer.unref();
    this.#stopCommitting = () => timer.cancel();
  }

  #whenAborted(signal: AbortSignal | undefined, react: (reason: unknown) => void): void {
    if (signal === undefined) return;
    const listener = (): void => {
      react(signal.reason);
      this.update();
    };
    signal.addEventListener('abort', listener);
    this.#cleanups.push(() => signal.removeEventListener('abort', listener));
    if (signal.aborted) react(signal.reason);
  }

  #fail(error: unknown): void {
    if (!this.state.fail(error) || this.#view === undefined) this.#warnOfFailure(error);
  }

  /** `close` rejects only if `onRevoked` has failed: that costs the last commit. */
  #failToClose(error: unknown, { kind }: Step): void {
    if (this.start.isEndedBy(error)) return;
    if (this.#closeFailure === undefined && (kind === 'release' || kind === 'leave'))
      this.#closeFailure = { error };
    else this.#warnOfFailure(error);
  }

  #warnOfFailure(err: unknown): void {
    this.#warn(err, 'the member has failed while no loop could throw the error');
  }

  #warnOfCommit(err: unknown): void {
    // An expelled or timed-out member has logged its own warning.
    const isExpelled = VarveError.is(err) && err.code === 'UNKNOWN_MEMBER_ID';
    if (!isExpelled && !this.#isOutOfTime) this.#warn(err, 'offsets could not be stored');
  }

  #warn(err: unknown, message: Warning): void {
    this.#deps.logger.warn({ err, group: this.settings.session.group }, message);
  }
}

export const placeOf = ({ topic, partition }: TopicPartition): TopicPartition => ({
  topic,
  partition,
});
