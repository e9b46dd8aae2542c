import type { UnfinishedJobs } from '../../base/model/unfinished-jobs.ts';
import type { CallOptions } from './calls.ts';
import type { Entity, EntityDefinition, EntityOptions } from './entity.ts';
import type { EventOptions, Expected, Version, Written } from './keys.ts';
import type { ConsumerRecord } from './records.ts';
import type { InputOf, OutputOf, Serialization } from './serialization.ts';

/** Options of `EventStore.append`. */
export interface AppendOptions<Event = unknown> extends EventOptions<Event> {
  /** The version that the key must have: a number, `none` for a new key, or `any`. */
  readonly expected: Expected;
}

/** The result of `append`. */
export interface Appended extends Written {
  /** The version that the append gave to its key. */
  readonly version: number;
}

/** One key of `appendMany`. */
export interface KeyEvents<K, V> {
  /** All keys of a call must be in one partition. */
  readonly key: K;
  /** The version that the key must have: a number, `none` for a new key, or `any`. */
  readonly expected: Expected;
  /** Without events the key is only checked. */
  readonly events?: readonly V[];
}

/** The result of `appendMany`. */
export interface AppendedMany<K> extends Written {
  /** The keys that got events, in the order of the call. */
  readonly versions: readonly { readonly key: K; readonly version: number }[];
}

/** The options that `read` and `subscribe` of an event store share. */
export interface StartOptions {
  /**
   * Only events after this version; all by default. One that the store cannot have had fails with
   * `OFFSET_OUT_OF_RANGE`, and one from before an erasure of the key with `VERSION_CONFLICT`.
   */
  readonly after?: Version | undefined;
  /** Ends the loop with the signal's reason. */
  readonly signal?: AbortSignal;
}

/** `timeoutMs` limits each page of up to 1,000 events. */
export interface ReadOptions extends StartOptions, CallOptions {
  /** Only events before this version. */
  readonly before?: number | undefined;
  /** The newest event first. */
  readonly backwards?: boolean | undefined;
  /** The most events; all by default. */
  readonly limit?: number | undefined;
  /**
   * Saves the leader's check that it still leads. During a failover the newest events may then be
   * missing.
   */
  readonly stale?: boolean | undefined;
}

/** Options of `EventStore.subscribe`. */
export interface SubscribeOptions extends StartOptions {
  /**
   * Is called when the events up to this version were erased, before any later event. Delete what
   * you derived from them. Without it, such an erasure fails the loop with `VERSION_CONFLICT`.
   */
  readonly onErase?: (version: number) => void | Promise<void>;
}

/** Options of `EventStore.erase`. */
export interface EraseOptions extends CallOptions {
  /** The version that the key must have; `any` by default. */
  readonly expected?: Expected;
  /**
   * By default the call waits up to `timeoutMs` while a queue has unfinished jobs or dead letters
   * for the key's events, or may have. Then it fails with `POLICY_VIOLATION`, and erases nothing.
   * The job whose handler calls it does not count. False erases at once, and drops those jobs.
   */
  readonly ifFinished?: boolean;
}

/** The result of `erase`. */
export interface Erased extends Appended {
  /** The jobs that the erasure has dropped, for each queue that had some. */
  readonly unfinishedJobs?: readonly UnfinishedJobs[];
}

/**
 * The events of a topic with `key.index=events`, key by key. An event's offset is the version that
 * it gave to its key.
 */
export interface EventStore<V extends Serialization = 'bytes', K extends Serialization = 'string'> {
  /**
   * Stores all events or none. Fails with VERSION_CONFLICT if the key does not have the expected
   * version.
   */
  append(
    key: InputOf<K>,
    events: readonly InputOf<V>[],
    options: AppendOptions<OutputOf<V>>,
  ): Promise<Appended>;

  /** Checks and writes several keys of one partition, all or none. */
  appendMany(
    keys: readonly KeyEvents<InputOf<K>, InputOf<V>>[],
    options?: EventOptions<OutputOf<V>>,
  ): Promise<AppendedMany<InputOf<K>>>;

  /**
   * The events that the key has when the loop begins. They include every append that was
   * acknowledged before.
   */
  read(
    key: InputOf<K>,
    options?: ReadOptions,
  ): AsyncGenerator<ConsumerRecord<OutputOf<K>, OutputOf<V>>, void, undefined>;

  /**
   * The events of a key, old and then new ones, each once and in order. The loop ends when the
   * client closes.
   */
  subscribe(
    key: InputOf<K>,
    options?: SubscribeOptions,
  ): AsyncGenerator<ConsumerRecord<OutputOf<K>, OutputOf<V>>, void, undefined>;

  /**
   * Erases all events of a key, and its snapshot. Reads miss them at once, and the brokers remove
   * them from their files within the topic's `max.compaction.lag.ms`. The key itself stays, with a
   * new version.
   */
  erase(key: InputOf<K>, options?: EraseOptions): Promise<Erased>;

  /** An entity whose `apply` also gets the key, version, time and headers of each event. */
  entity<State>(
    options: EntityDefinition<State, OutputOf<V>, OutputOf<K>>,
  ): Entity<State, InputOf<K>, InputOf<V>, OutputOf<V>>;
  /**
   * Views each key as a state that follows from its events. Make it once, as it holds the cache.
   */
  entity<State>(
    options: EntityOptions<State, OutputOf<V>>,
  ): Entity<State, InputOf<K>, InputOf<V>, OutputOf<V>>;
}
