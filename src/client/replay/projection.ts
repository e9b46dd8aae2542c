import { nextTurn } from '../../base/env/abortable.ts';
import { currentScopes, runCommitting, runInScope } from '../../base/env/async-scopes.ts';
import type { Clock, Random, Timer, Timers } from '../../base/env/ports.ts';
import type { Admin } from '../api/admin.ts';
import type { CallOptions } from '../api/calls.ts';
import type * as api from '../api/projection.ts';
import type { CheckpointStore, ProjectionOptions, Versioned } from '../api/projection.ts';
import type { ConsumerRecord, RecordPlace } from '../api/records.ts';
import type { Checkpoint, ReplayOptions } from '../api/replay.ts';
import type { Serialization } from '../api/serialization.ts';
import { appliedState } from '../applied-state.ts';
import type { AnyRecord } from '../client-env.ts';
import { Closing } from '../closing.ts';
import { consumerOptionNames } from '../consumer/consumer-options.ts';
import { argumentError, closedError, VarveError } from '../errors.ts';
import type { Election, ElectionSettings } from '../group/election.ts';
import { handled, isPromise } from '../is-promise.ts';
import { closeWith, milliseconds, onlyKnown } from '../options.ts';
import { quietResolvers } from '../quiet-resolvers.ts';
import type { ClientLogger } from '../warnings.ts';
import { checkpointsOf, offsetIn } from './checkpoints.ts';
import { checkDroppedTopics } from './dropped-topics.ts';
import { Milestones } from './milestones.ts';
import { partitionsOf, withLag } from './positions.ts';
import { RecordWaits } from './record-waits.ts';
import { MissedTombstones, type Replay } from './replay.ts';
import { awaitEnd } from './slow-close.ts';
import { takePath } from './store-paths.ts';
import { faithfulCopy, WholeState } from './whole-state.ts';

/** An option for views. It gets the records of an append, and changes the state in one step. */
export const applyAppend: unique symbol = Symbol('applyAppend');
export interface AppendOption<State> {
  readonly [applyAppend]?: (
    state: State,
    records: readonly ConsumerRecord[],
  ) => Promise<void> | undefined;
}

type AnyOptions<State> = ProjectionOptions<State, Serialization, Serialization>;
type AnyReplay = Replay<unknown, unknown>;

export interface ProjectionDeps {
  readonly topics: readonly string[];
  readonly replay: (
    options: ReplayOptions<Serialization, Serialization>,
    onWaiting: () => Promise<void> | undefined,
  ) => AnyReplay;
  readonly admin: Admin;
  readonly election: (settings: ElectionSettings) => Election;
  readonly requestTimeoutMs: number;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: ClientLogger;
  readonly onClosed: () => void;
}

const {
  topics: _topics,
  from: _from,
  until: _until,
  lendValues: _lends,
  ...readerNames
} = consumerOptionNames;
/** The options that a projection passes on to its replay. */
export const replayNames: Record<
  keyof Omit<ReplayOptions, 'from' | 'until' | 'lendValues'>,
  boolean
> = {
  onIncomplete: true,
  ...readerNames,
};
const names = {
  initial: true,
  apply: true,
  store: true,
  saveIntervalMs: true,
  version: true,
  // Not in the public type. It reaches the consumer, and ends the projection as it ends that.
  until: true,
  ...replayNames,
};

export function checkVersion({ version }: Versioned): void {
  if (version !== undefined && typeof version !== 'string' && !Number.isFinite(version))
    throw argumentError(`option \`version\` must be a number or a text, not ${String(version)}`);
}

/** The version is part of the checkpoint, so every store keeps it. */
export const withVersion = (checkpoint: Checkpoint, { version }: Versioned): Checkpoint =>
  version === undefined ? checkpoint : { ...checkpoint, version };

/** After this long, a save that `apply` has asked for is probably awaited there. */
const DEADLOCK_MS = 5_000;
const CLOSE_WARNING = 'the last save has failed, or the store could not be closed';

/** For each `initial` that cannot be copied, the projection that changes it in place. */
const owners = new WeakMap<object, unknown>();

/** Folds records into a state, and saves that state with its checkpoint. */
export class Projection<State> implements api.Projection<State> {
  readonly #options: AnyOptions<State> & AppendOption<State>;
  readonly #deps: ProjectionDeps;
  readonly #intervalMs: number;
  readonly #milestones = new Milestones();
  readonly #waits: RecordWaits;
  readonly #whole: WholeState<State>;
  readonly #running: Promise<void>;
  /** All that `#run` calls runs within it. */
  readonly #scope = { isOver: false, committingCall: (): unknown => this.#inHand };
  readonly #closing = new Closing();
  /** Undefined if `initial` cannot be copied. Then `apply` gets that itself. */
  readonly #initial: { readonly state: State } | undefined;
  readonly #freePath: () => void;
  #replay: AnyReplay | undefined;
  #state: State;
  /** What the application sees while the state is rebuilt. */
  #former: { readonly state: State } | undefined;
  #failure: { readonly error: unknown } | undefined;
  #isStopped = false;
  /** Records were applied since the last save. */
  #hasChanged = false;
  /** The checkpoint that the store has of this state, as JSON. */
  #savedAt: string | undefined;
  /** A record or an append is being applied: the checkpoint includes it, and the state does not. */
  #isApplying = false;
  /** The record of the `apply` that is running. */
  #inHand: AnyRecord | undefined;
  /** The first record of what is being applied. */
  #first: RecordPlace | undefined;
  /** Where the replay has begun. */
  #from: Checkpoint | undefined;
  /** `close` has stopped waiting for `apply`. */
  #isAbandoned = false;
  /** A caller that asks for a save while a record is applied waits until that is done. */
  #due: PromiseWithResolvers<void> | undefined;
  /** No record is applied during a save, or state and checkpoint would not match. */
  #saving: Promise<void> | undefined;
  #timer: Timer | undefined;

  /** `Client.projection` makes projections. */
  constructor(options: AnyOptions<State>, deps: ProjectionDeps) {
    if (Object(options).from !== undefined)
      throw argumentError(
        'a projection has no `from`; it reads all records, or goes on from its `store`',
      );
    onlyKnown('a projection', options, names);
    const { initial, apply, store, saveIntervalMs = 10_000 } = options;
    if (store && (typeof store.load !== 'function' || typeof store.save !== 'function'))
      throw argumentError(
        'option `store` needs `load` and `save`; give `fileCheckpoints(path)`, for example',
      );
    if (typeof apply !== 'function') throw argumentError('option `apply` must be a function');
    this.#intervalMs = milliseconds('saveIntervalMs', saveIntervalMs, 1);
    checkVersion(options);
    this.#waits = new RecordWaits(deps.topics, deps.timers, deps.requestTimeoutMs);
    this.#options = options;
    this.#deps = deps;
    this.#initial = faithfulCopy(initial);
    this.#state = (this.#fresh() ?? { state: initial }).state;
    this.#freePath = takePath(store);
    this.#whole = new WholeState(deps.clock, deps.logger);
    this.#running = runInScope(this.#scope, () => this.#run());
    this.#running.then(
      () => {
        // No `apply` will complete the state, for a save that waits or for a later one.
        this.#due ??= quietResolvers();
        this.#due.reject(closedError('projection'));
        if (!this.#closing.hasBegun) this.#milestones.done.resolve();
      },
      (error: unknown) => this.#failed(error),
    );
  }

  get state(): State {
    if (this.#failure !== undefined) throw this.#failure.error;
    if (this.#former !== undefined) return this.#former.state;
    // `apply`, and all that it calls, builds on the records before its own.
    const isWithin = this.#isApplying && currentScopes().includes(this.#scope);
    return isWithin ? this.#state : this.#whole.shown(this.#state);
  }

  get caughtUp(): Promise<void> {
    return this.#milestones.handOut('caughtUp');
  }

  get done(): Promise<void> {
    return this.#milestones.handOut('done');
  }

  reached(written: RecordPlace, options: CallOptions = {}): Promise<void> {
    this.#settleSoon();
    return this.#waits.add(written, options);
  }

  async positions(options: CallOptions = {}): Promise<api.ProjectionPosition[]> {
    onlyKnown('`positions`', options, { signal: true, timeoutMs: true });
    const { admin, topics, timers } = this.#deps;
    const partitions = await partitionsOf(admin, topics, options);
    // As in `#settleSoon`.
    await nextTurn(timers);
    if (this.#failure !== undefined) throw this.#failure.error;
    const first = this.#isApplying ? this.#first : undefined;
    const places = partitions.map((place) => {
      const isInHand = first?.topic === place.topic && first.partition === place.partition;
      const offset = isInHand ? first.offset : this.#replay?.position(place);
      return { ...place, offset: offset ?? offsetIn(this.#from, place) ?? 0 };
    });
    const { isolation = 'read_committed' } = this.#options;
    return await withLag(admin, places, { ...options, isolation });
  }

  /**
   * The replay may have handed out a record that the loop has not got yet. In a new turn it has.
   */
  #settleSoon(): void {
    this.#deps.timers.nextTurn(() => this.#settle());
  }

  #settle(): undefined {
    if (this.#waits.isEmpty || this.#isApplying || this.#former !== undefined) return;
    const replay = this.#replay;
    this.#whole.dropCopy();
    if (replay !== undefined) this.#waits.settle(replay, (partition) => replay.position(partition));
  }

  save(): Promise<void> {
    if (!this.#isApplying || !currentScopes().includes(this.#scope)) return this.#saveSoon();
    const timer = this.#deps.timers.after(DEADLOCK_MS, () => {
      if (this.#due !== undefined)
        this.#deps.logger.warn(
          {},
          '`save` waits for the `apply` that has called it; do not await `save` there',
        );
    });
    const saving: Promise<void> = this.#saveSoon().finally(() => {
      timer.cancel();
      // `apply` cannot await it, and its failure during `close` must not end the process.
      if (this.#closing.hasBegun) void handled(saving);
    });
    return saving;
  }

  async #saveSoon(): Promise<void> {
    // The replay may have handed out a record that the loop has not got yet. In a new turn it has.
    if (!this.#isApplying) await nextTurn(this.#deps.timers);
    if (this.#failure !== undefined) throw this.#failure.error;
    if (!this.#isApplying) return await this.#save();
    this.#due ??= Promise.withResolvers();
    await this.#due.promise;
  }

  stop(): void {
    this.#isStopped = true;
    this.close().catch((err: unknown) => this.#deps.logger.warn({ err }, CLOSE_WARNING));
  }

  close(options?: { readonly signal?: AbortSignal }): Promise<void> {
    return closeWith(options, (signal) => this.#beginClose(signal));
  }

  #beginClose(callers: AbortSignal | undefined): Promise<void> {
    this.#freePath();
    const isWithin = currentScopes().includes(this.#scope);
    // A callback other than `apply` may await this call, so `close` must not wait for it.
    const given = isWithin && !this.#isApplying ? AbortSignal.abort() : callers;
    const closing = this.#closing.run(given, (signal) => this.#close(signal));
    // A caller that does not await it hears of a failed save from `done`, or not at all.
    closing.catch(() => {});
    return isWithin && this.#isApplying ? this.#closeFromApply(closing) : closing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** The signal does not end the wait for a save: applications exit after `close`, and lose it. */
  async #close(signal: AbortSignal): Promise<void> {
    const { store } = this.#options;
    this.#timer?.cancel();
    await this.#replay?.close();
    await awaitEnd(this.#running, signal, this.#deps).catch(() => {});
    this.#isAbandoned = true;
    try {
      await this.#saving?.catch(() => {});
      if (!this.#isApplying) await this.#save();
    } catch (error) {
      // `close` tells its caller of a failed save. After `stop` only `done` can.
      if (this.#isStopped) this.#milestones.done.reject(error);
      throw error;
    } finally {
      this.#milestones.caughtUp.reject(closedError('projection'));
      this.#waits.end(closedError('projection'));
      // The store's `close` may await `done`.
      this.#milestones.done.resolve();
      await store?.close?.();
      this.#deps.onClosed();
    }
  }

  /**
   * An `apply` that has not returned by the next turn may wait for `close`. The projection then
   * ends in the background.
   */
  async #closeFromApply(closing: Promise<void>): Promise<void> {
    await nextTurn(this.#deps.timers);
    if (!this.#isApplying) return await closing;
    closing.catch((err: unknown) => this.#deps.logger.warn({ err }, CLOSE_WARNING));
  }

  async #run(): Promise<void> {
    const { initial, store, version } = this.#options;
    const loaded = await runCommitting(() => store?.load());
    const saved = loaded && this.#canResume(loaded.checkpoint) ? loaded : undefined;
    if (
      saved === undefined &&
      loaded?.checkpoint !== undefined &&
      loaded.checkpoint.version === version
    )
      await checkDroppedTopics(this.#deps.admin, loaded.checkpoint, this.#deps.topics);
    this.#savedAt = saved && JSON.stringify(saved.checkpoint);
    if (saved !== undefined) this.#state = saved.state as State;
    if (store !== undefined && !this.#closing.hasBegun) this.#saveLater();
    let unused = saved && { state: initial };
    for (let from = saved?.checkpoint; !this.#closing.hasBegun; from = undefined) {
      try {
        return await this.#follow(from ?? 'earliest');
      } catch (err) {
        // The projection was closed before the replay had begun, or its client during `apply`.
        if (this.#isShutdown(err)) return;
        const start = err instanceof MissedTombstones ? (this.#fresh() ?? unused) : undefined;
        if (start === undefined) throw err;
        unused = undefined;
        this.#savedAt = undefined;
        this.#deps.logger.warn({ err }, 'the projection rebuilds its state');
        await this.#saving?.catch(() => {});
        if (this.#milestones.isCaughtUp) this.#former ??= { state: this.#state };
        this.#state = start.state;
        this.#whole.dropCopy();
      }
    }
  }

  /** After a rollback, or a move to the copy of a store, the state is of other topics. */
  #canResume(checkpoint: Checkpoint | undefined): boolean {
    const saved = checkpoint === undefined ? [] : checkpointsOf(checkpoint);
    return (
      checkpoint?.version === this.#options.version &&
      saved.every(({ topic }) => this.#deps.topics.includes(topic))
    );
  }

  #fresh(): { readonly state: State } | undefined {
    return this.#initial && faithfulCopy(this.#initial.state);
  }

  #isShutdown(error: unknown): boolean {
    return this.#closing.hasBegun && Object(error).code === 'CLOSED';
  }

  async #follow(from: Checkpoint | 'earliest'): Promise<void> {
    const { initial, apply, store: _, saveIntervalMs: __, version, ...replaying } = this.#options;
    const records = this.#deps.replay({ ...replaying, from }, () => this.#settle());
    this.#replay = records;
    this.#from = from === 'earliest' ? undefined : from;
    // The loop gets the same failure.
    records.caughtUp
      .then(async () => {
        this.#whole.dropCopy();
        if (await records.checkTombstones()) this.#wentLive();
      })
      .catch(() => {});
    try {
      for await (const write of records.atomicWrites()) {
        this.#isApplying = true;
        this.#first = 'records' in write ? write.records[0] : write;
        if (this.#saving !== undefined) await this.#saving.catch(() => {});
        if ('records' in write) {
          if (!(await this.#applyAppend(write.records))) return;
        } else {
          this.#inHand = write;
          const result = apply(this.#state, write as never);
          if (isPromise(result)) this.#adopt(await result, true);
          else this.#adopt(result, false);
        }
        this.#isApplying = false;
        this.#hasChanged = true;
        this.#settle();
        if (this.#due !== undefined) await this.#saveDue(this.#due);
      }
    } catch (error) {
      // The record that has failed comes again after a restart, with those since the last save.
      this.#hasChanged = false;
      this.#isApplying = false;
      this.#inHand = undefined;
      // Its position may include a record that the state lacks.
      this.#replay = undefined;
      await records.close();
      throw error;
    }
  }

  /** False if it has given up in the middle. */
  async #applyAppend(records: readonly AnyRecord[]): Promise<boolean> {
    const { apply, [applyAppend]: applyAll } = this.#options;
    if (applyAll !== undefined) {
      await applyAll(this.#state, records as readonly ConsumerRecord[]);
      return true;
    }
    this.#whole.begin(this.#state);
    for (const record of records) {
      if (this.#isAbandoned) return false;
      this.#inHand = record;
      const result = apply(this.#state, record as never);
      const isAsync = isPromise(result);
      if (isAsync) this.#whole.pause();
      this.#adopt(isAsync ? await result : result, isAsync);
    }
    this.#whole.end();
    return true;
  }

  #adopt(next: unknown, wasAsync: boolean): void {
    this.#inHand = undefined;
    const before = this.#state;
    const { initial } = this.#options;
    this.#state = appliedState(before, next, initial);
    const isShared = next === undefined && before !== undefined && before === initial;
    if (isShared && !this.#owns(before as object)) {
      throw argumentError(
        'another projection has changed `initial` in place, as it cannot be copied; give each its own',
      );
    }
    this.#whole.applied(wasAsync, before, this.#state);
  }

  #owns(initial: object): boolean {
    if (!owners.has(initial)) owners.set(initial, this.#scope);
    return owners.get(initial) === this.#scope;
  }

  #wentLive(): void {
    this.#former = undefined;
    this.#milestones.goLive();
    this.#settleSoon();
  }

  #failed(err: unknown): void {
    this.#scope.isOver = true;
    this.#freePath();
    this.#timer?.cancel();
    this.#due?.reject(err);
    this.#milestones.fail(err);
    this.#waits.end(err);
    // The application has ended it itself.
    const { signal } = this.#options;
    if (signal?.aborted && err === signal.reason) return;
    this.#failure = { error: err };
    if (!this.#milestones.isAwaited) this.#deps.logger.warn({ err }, 'the projection has failed');
  }

  async #saveDue(due: PromiseWithResolvers<void>): Promise<void> {
    this.#due = undefined;
    await this.#save().then(due.resolve, due.reject);
  }

  async #save(): Promise<void> {
    const { store } = this.#options;
    if (store === undefined || !(this.#hasChanged || this.#hasMoved())) return;
    this.#saving ??= this.#saveTo(store).finally(() => {
      this.#saving = undefined;
    });
    await this.#saving;
  }

  /** It has passed only markers or aborted records. Retention must not find it before them. */
  #hasMoved(): boolean {
    const isSound = this.#failure === undefined && this.#replay?.isLive === true;
    return (
      isSound && this.#savedAt !== undefined && this.#savedAt !== JSON.stringify(this.#checkpoint())
    );
  }

  #checkpoint(): Checkpoint {
    return withVersion(this.#replay!.checkpoint(), this.#options);
  }

  async #saveTo(store: Pick<CheckpointStore<State>, 'save'>): Promise<void> {
    const checkpoint = this.#checkpoint();
    await runCommitting(() => store.save({ checkpoint, state: this.#state }));
    this.#savedAt = JSON.stringify(checkpoint);
    this.#hasChanged = false;
  }

  /** @param told why the previous save failed, to warn only once of the same reason */
  #saveLater(told?: string): void {
    this.#timer = this.#deps.timers.after(this.#intervalMs, async () => {
      let reason: string | undefined;
      try {
        await this.#saveSoon();
      } catch (err) {
        if (this.#isShutdown(err)) return;
        const isFinal = VarveError.is(err) && err.code === 'SERIALIZATION_FAILED';
        if (isFinal && !this.#scope.isOver) {
          // No later save could succeed, so each restart would begin where this one has.
          this.#failed(err);
          this.#hasChanged = false;
          return await this.#replay?.close();
        }
        reason = `${err}`;
        const isNews = reason !== told && this.#failure === undefined;
        if (isNews)
          this.#deps.logger.warn(
            { err },
            'the state could not be saved; the projection goes on and tries again',
          );
      }
      if (!this.#closing.hasBegun && !this.#scope.isOver) this.#saveLater(reason);
    });
  }
}
