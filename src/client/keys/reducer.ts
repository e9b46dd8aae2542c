import { isDeepStrictEqual } from 'node:util';
import { partitionName } from '../../base/model/ids.ts';
import type { KeyRecord } from '../../base/rpc/generated/varve/v1/key.ts';
import type { EntityDefinition, EventContext, StateOptions } from '../api/entity.ts';
import type { Version } from '../api/keys.ts';
import { appliedState } from '../applied-state.ts';
import { argumentError, VarveError } from '../errors.ts';
import { isPromise } from '../is-promise.ts';
import { repeatedCloner } from './clone-state.ts';
import { type Key, shownKey } from './key-codec.ts';
import type { KeyedTopic } from './keyed-topic.ts';

/** A state that follows from committed events. */
export interface Known<State> {
  state: State;
  version: Version;
  /** Events since the last snapshot. */
  unsaved: number;
  /** Others may hold it. Then only `copyState: false` lets it change. */
  isShared: boolean;
  /** `apply` has thrown this while it changed the state, which is now of no use. */
  failure?: unknown;
}

/** Records of one key, and their decoded values. */
export interface Events<Event> {
  readonly records: readonly KeyRecord[];
  readonly events: readonly Event[];
  readonly partition: number;
}

/**
 * Folds events into states with the application's `apply`, and decides when a state is copied.
 * Pure.
 */
export class Reducer<State, Event> {
  readonly copies: boolean;
  readonly #topic: Pick<KeyedTopic, 'name' | 'codec'>;
  readonly #apply: EntityDefinition<State, Event, never>['apply'];
  readonly #withContext: boolean;
  readonly #clone: (state: State) => State;
  readonly #initial: State;

  constructor(
    topic: Pick<KeyedTopic, 'name' | 'codec'>,
    options: EntityDefinition<State, Event, never>,
  ) {
    const { initial, apply, clone = repeatedCloner(), copyState = true } = options;
    if (typeof apply !== 'function') throw argumentError('option `apply` must be a function');
    const { withContext = apply.length > 2 } = options;
    if (typeof clone !== 'function') throw argumentError('option `clone` must be a function');
    if (typeof copyState !== 'boolean')
      throw argumentError('option `copyState` must be true or false');
    if (typeof withContext !== 'boolean')
      throw argumentError('option `withContext` must be true or false');
    if (!('initial' in options) || typeof initial === 'function')
      throw argumentError('option `initial` must be the state of a key without events');
    this.copies = copyState;
    this.#topic = topic;
    // A function may have another use for a third argument, even for one that is undefined.
    this.#apply = withContext
      ? apply
      : (state, event) => (apply as StateOptions<State, Event>['apply'])(state, event);
    this.#withContext = withContext;
    this.#clone = clone;
    this.#initial = clone(initial);
  }

  /** The state of a key without events, or of one that was erased at this version. */
  initial(version: Version): Known<State> {
    const state = this.copies ? this.#initial : this.#clone(this.#initial);
    return { state, version, unsaved: 0, isShared: true };
  }

  /** What the application gets of a state. */
  handOut({ state }: Known<State>): State {
    return this.copies ? this.#clone(state) : state;
  }

  /**
   * Whether a state that is not copied is the initial one of a key without events. Only such a state
   * can be checked for changes at no more cost than it took to make it.
   */
  isUntouched({ state, version }: Known<State>): boolean {
    return !this.copies && version === 'none' && isDeepStrictEqual(state, this.#initial);
  }

  /** The state after stored events. It passes over those that the state has already. */
  fold(key: Key, from: Known<State>, { records, events, partition }: Events<Event>): Known<State> {
    if (from.failure !== undefined) throw from.failure;
    const first = records.findIndex(
      ({ offset }) => from.version === 'none' || offset > from.version,
    );
    if (first < 0) return from;
    const known = this.copies && from.isShared ? this.#copyOf(from) : from;
    const contextOf = this.#contexts(key);
    const explain = (cause: unknown): VarveError => {
      const record = { topic: this.#topic.name, partition, offset: known.version as number };
      const subject = `\`apply\` has failed for the event of key ${shownKey(key)} at offset ${record.offset} of ${partitionName(record)}`;
      const reason = Object(cause).message ?? String(cause);
      return new VarveError('SERIALIZATION_FAILED', `${subject}: ${reason}`, { cause, record });
    };
    try {
      for (let at = first; at < records.length; at++) {
        const record = records[at]!;
        known.version = record.offset;
        known.unsaved++;
        // A record without a value is not an event. Only a plain producer can write one.
        if (record.value === undefined) continue;
        known.state = this.#step(known.state, events[at]!, contextOf?.(record), explain);
      }
    } catch (error) {
      known.failure = error;
      throw error;
    }
    return known;
  }

  /**
   * Applies events that are not stored yet to a copy. Their versions and times are only estimates,
   * so there is no result if `apply` takes them.
   */
  try(
    key: Key,
    from: Known<State>,
    events: readonly Event[],
    estimate: () => readonly KeyRecord[],
  ): Known<State> | undefined {
    const known = this.#copyOf(from);
    const contextOf = this.#contexts(key);
    const contexts = contextOf && estimate().map(contextOf);
    for (const [at, event] of events.entries())
      known.state = this.#step(known.state, event, contexts?.[at], (cause) => cause);
    known.unsaved += events.length;
    return contextOf === undefined ? known : undefined;
  }

  /** Undefined if `apply` takes none. */
  #contexts(given: Key): ((record: KeyRecord) => EventContext<never>) | undefined {
    if (!this.#withContext) return undefined;
    const key = this.#topic.codec.keyOf(given) as never;
    return ({ offset: version, timestampMs, headers }) => ({
      key,
      version,
      timestampMs,
      // Always a Buffer, so that a command and a load give `apply` the same.
      headers: headers.map(({ key, value }) => ({ key, value: value ? Buffer.from(value) : null })),
    });
  }

  #copyOf({ state, version, unsaved }: Known<State>): Known<State> {
    return { state: this.#clone(state), version, unsaved, isShared: false };
  }

  /** @param explain makes the error to throw if `apply` throws */
  #step(
    state: State,
    event: Event,
    context: EventContext<never> | undefined,
    explain: (cause: unknown) => unknown,
  ): State {
    let next: ReturnType<EntityDefinition<State, Event>['apply']>;
    try {
      next = this.#apply(state, event, context!);
    } catch (cause) {
      throw explain(cause);
    }
    if (isPromise(next)) {
      next.catch(() => {});
      throw argumentError('`apply` of an entity must not be asynchronous');
    }
    return appliedState(state, next, this.#initial);
  }
}
