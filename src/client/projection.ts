import type { Timer, Timers } from '../env/ports.ts';
import type { CheckpointStore } from './checkpoint-stores.ts';
import { milliseconds } from './options.ts';
import type { ConsumerRecord } from './record-decoder.ts';
import type { Checkpoint, Replay, ReplayOptions } from './replay.ts';
import type { OutputOf, Serialization } from './serializer.ts';

interface Keeping<State, K, V> {
  /** The state before the first record. */
  readonly initial: State;
  /** The state after a record: a new one, or the same object changed. */
  readonly apply: (state: State, record: ConsumerRecord<K, V>) => State | Promise<State>;
  /** Keeps the state over restarts; without it each start replays all. */
  readonly store?: CheckpointStore<State>;
  /** How often the state is saved, in ms; 10,000 by default. */
  readonly saveIntervalMs?: number;
}

export interface ProjectionOptions<
  State,
  K extends Serialization = 'bytes',
  V extends Serialization = 'bytes',
> extends Keeping<State, OutputOf<K>, OutputOf<V>>,
    Omit<ReplayOptions<K, V>, 'from'> {}

/** Tells what is for the projection from what is for the replay below it. */
export function projectionOptions<State, K extends Serialization, V extends Serialization>(
  options: ProjectionOptions<State, K, V>,
): Keeping<State, OutputOf<K>, OutputOf<V>> & { readonly replaying: ReplayOptions<K, V> } {
  const { initial, apply, store, saveIntervalMs = 10_000, ...replaying } = options;
  milliseconds('saveIntervalMs', saveIntervalMs, 1);
  const keeping = { initial, apply, saveIntervalMs, replaying: replaying as ReplayOptions<K, V> };
  return store === undefined ? keeping : { ...keeping, store };
}

/** A state that follows from the records of a topic, one after the other. */
export class Projection<State> {
  readonly #timers: Timers;
  readonly #intervalMs: number;
  readonly #store: CheckpointStore<State> | undefined;
  readonly #onClosed: () => void;
  readonly #caughtUp = Promise.withResolvers<void>();
  readonly #done: Promise<void>;
  #replay: Replay<unknown, unknown> | undefined;
  #state: State;
  /** Records were applied since the last save. */
  #hasChanged = false;
  /** A record is in hand: the checkpoint is beyond it already, and the state is not. */
  #isApplying = false;
  /** A caller that asks for a save while a record is applied waits until that is done. */
  #due: PromiseWithResolvers<void> | undefined;
  /** No record is applied meanwhile: state and checkpoint would not fit. */
  #saving: Promise<void> | undefined;
  #timer: Timer | undefined;
  #closing: Promise<void> | undefined;

  /** `Client.projection` makes projections. */
  constructor(
    keeping: Keeping<State, never, never>,
    replay: (from: Checkpoint | 'earliest') => Replay<unknown, unknown>,
    timers: Timers,
    onClosed: () => void,
  ) {
    this.#state = keeping.initial;
    this.#timers = timers;
    this.#intervalMs = keeping.saveIntervalMs!;
    this.#store = keeping.store;
    this.#onClosed = onClosed;
    const apply = keeping.apply as (state: State, record: unknown) => State | Promise<State>;
    this.#done = this.#run(replay, apply);
    this.#done.catch((error: unknown) => {
      // The record that has failed comes again after a restart, with those since the last save.
      this.#hasChanged = false;
      this.#isApplying = false;
      this.#timer?.cancel();
      this.#due?.reject(error);
      this.#caughtUp.reject(error);
    });
    this.#caughtUp.promise.catch(() => {});
  }

  get state(): State {
    return this.#state;
  }

  /** Resolves when the state has in it all that was there at the start. Rejects if that cannot be. */
  get caughtUp(): Promise<void> {
    return this.#caughtUp.promise;
  }

  /** Resolves when the projection was closed; rejects if `apply`, the store or the reading has failed. */
  get done(): Promise<void> {
    return this.#done;
  }

  /** Saves the state, after the record that is being applied. */
  save(): Promise<void> {
    if (!this.#isApplying) return this.#save();
    this.#due ??= Promise.withResolvers();
    return this.#due.promise;
  }

  /** Ends after the record that is being applied, and saves the state. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #close(): Promise<void> {
    this.#timer?.cancel();
    await this.#replay?.close();
    await this.#done.catch(() => {});
    try {
      await this.#save();
    } finally {
      await this.#store?.close?.();
      this.#onClosed();
    }
  }

  async #run(
    replay: (from: Checkpoint | 'earliest') => Replay<unknown, unknown>,
    apply: (state: State, record: unknown) => State | Promise<State>,
  ): Promise<void> {
    const saved = await this.#store?.load();
    if (saved !== undefined) this.#state = saved.state;
    if (this.#closing !== undefined) return;
    const records = replay(saved?.checkpoint ?? 'earliest');
    this.#replay = records;
    records.caughtUp.then(() => this.#caughtUp.resolve(), this.#caughtUp.reject);
    if (this.#store !== undefined) this.#saveLater();
    for await (const record of records) {
      this.#isApplying = true;
      if (this.#saving !== undefined) await this.#saving.catch(() => {});
      const next = apply(this.#state, record);
      this.#state = next instanceof Promise ? await next : next;
      this.#isApplying = false;
      this.#hasChanged = true;
      if (this.#due !== undefined) await this.#saveDue(this.#due);
    }
  }

  async #saveDue(due: PromiseWithResolvers<void>): Promise<void> {
    this.#due = undefined;
    await this.#save().then(due.resolve, due.reject);
  }

  async #save(): Promise<void> {
    if (this.#store === undefined || !this.#hasChanged) return;
    this.#saving ??= this.#saveTo(this.#store).finally(() => {
      this.#saving = undefined;
    });
    await this.#saving;
  }

  async #saveTo(store: CheckpointStore<State>): Promise<void> {
    await store.save({ checkpoint: this.#replay!.checkpoint(), state: this.#state });
    this.#hasChanged = false;
  }

  #saveLater(): void {
    this.#timer = this.#timers.after(this.#intervalMs, () => {
      // A later save makes up for one that fails; the last one, at the end, is reported.
      this.save().catch(() => {});
      this.#saveLater();
    });
  }
}
