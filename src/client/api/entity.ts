import type { RecordHeader } from '../../core/records/record.ts';
import type { CallOptions } from './calls.ts';
import type { EventOptions, Version } from './keys.ts';
import type { RecordPlace } from './records.ts';

/** When an entity saves the state of a key. */
export interface SnapshotOptions {
  /**
   * Keeps the snapshots of this entity beside those of the store's other entities, which would
   * otherwise replace them: 1 to 100 characters.
   */
  readonly name?: string | undefined;
  /** A snapshot is saved after this many events of a key. */
  readonly every: number;
  /**
   * Raise it when a function or variable that `apply` uses changes, or what the store's `value`
   * makes of stored events; 0 by default. Snapshots of
   * another number, another text of `apply` or another `initial` are ignored.
   */
  readonly schema?: number | undefined;
}

/** What `apply` knows of an event beside its value. */
export interface EventContext<Key = unknown> {
  /** The key, as readers get it. */
  readonly key: Key;
  /** The version that the event gave to its key: its offset. */
  readonly version: number;
  /** When the event was stored, in ms since 1970. */
  readonly timestampMs: number;
  /** `headerText(context, name)` reads one. */
  readonly headers: readonly RecordHeader[];
}

/** How an entity builds and caches its states. */
export interface StateOptions<State, Event> {
  /** The state of a key without events. */
  readonly initial: State;
  /**
   * Returns the state after an event, or changes it in place and returns nothing. It must be
   * synchronous and deterministic.
   */
  // biome-ignore lint/suspicious/noConfusingVoidType: a function without `return` has this type
  readonly apply: (state: State, event: Event) => State | void;
  /** How many keys have their state in memory; 10,000 by default. */
  readonly cacheSize?: number;
  /** Makes a deep copy of a state. Only a state with instances of classes needs it. */
  readonly clone?: (state: State) => State;
  /**
   * `false` spares a large state the copies. The application then gets the cached state itself,
   * which it must not change, and which later events change. `apply` gets an event only once it is
   * stored.
   */
  readonly copyState?: boolean;
  /**
   * Keeps snapshots in the table `TOPIC.snapshots`, so that a load need not read a long history.
   */
  readonly snapshots?: SnapshotOptions;
}

/** Options of `EventStore.entity`. */
export interface EntityOptions<State, Event> extends StateOptions<State, Event> {
  /** How many appends `handle` tries before it fails with VERSION_CONFLICT; 100 by default. */
  readonly maxAttempts?: number;
}

/** `EntityOptions` whose `apply` takes the context of each event. */
export interface EntityDefinition<State, Event, Key = unknown>
  extends Omit<EntityOptions<State, Event>, 'apply'> {
  /**
   * Whether `apply` gets its third argument; by default, if it declares one. It then runs twice for
   * the events of a command.
   */
  readonly withContext?: boolean;
  /** As in `EntityOptions`, with the context of the event. */
  // biome-ignore lint/suspicious/noConfusingVoidType: a function without `return` has this type
  readonly apply: (state: State, event: Event, context: EventContext<Key>) => State | void;
}

/**
 * The state of a key. Unless `copyState` is false, it is a copy that the application may change.
 */
export interface EntityState<State> {
  /** What `apply` has made of the key's events. */
  readonly state: State;
  /** The version of the key in this state. An append takes it as `expected`. */
  readonly version: Version;
}

/**
 * Returns the events of a command, or throws to refuse it. It may run several times, so it should
 * have no side effects.
 */
export type Decide<State, Event> = (state: State) => readonly Event[] | Promise<readonly Event[]>;

/** The state after a command. `projection.reached` takes it. */
export interface Handled<State, Event> extends EntityState<State>, RecordPlace {
  /** What this call has decided and stored. Empty for a duplicate. */
  readonly events: readonly Event[];
  /** True if the `id` was stored already, by an earlier call or an earlier attempt of this one. */
  readonly duplicate: boolean;
}

/** The result of `Entity.handle`. */
export interface CommandResult<State, EventInput, Event> extends Handled<State, EventInput> {
  /**
   * The events of the command as readers get them. For a duplicate they are those that the first
   * call stored for this key, unless it was erased since.
   */
  readonly stored: readonly Event[];
}

/** Options of `Entity.load`. */
export interface LoadOptions extends CallOptions {
  /** Saves the leader's check that it still leads; during a failover the state may then be older. */
  readonly stale?: boolean;
  /**
   * Loads the state of the past: after the key's event with this version, or after its newest event
   * of this time or earlier. It fails if the key never had that version, or was erased since.
   */
  readonly asOf?: { readonly version: Version } | { readonly timestampMs: number } | undefined;
}

/** The keys of an event store as states, and commands on them. */
export interface Entity<State, KeyInput, EventInput, Event = EventInput> {
  /** The state after every append that was acknowledged before the call, or that of `asOf`. */
  load(key: KeyInput, options?: LoadOptions): Promise<EntityState<State>>;

  /**
   * Loads the state, lets `decide` choose events, and appends them unless the key has changed. Then
   * it begins again.
   */
  handle(
    key: KeyInput,
    decide: Decide<State, EventInput>,
    options?: EventOptions<Event>,
  ): Promise<CommandResult<State, EventInput, Event>>;
}
