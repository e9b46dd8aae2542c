import { partitionName } from '../../model/ids.ts';
import type { StateOptions } from '../api/entity.ts';
import type { Version } from '../api/keys.ts';
import type { Deadline } from '../deadline.ts';
import { argumentError, VarveError } from '../errors.ts';
import { isPromise } from '../is-promise.ts';
import { wholeNumber } from '../options.ts';
import { cloneState } from './clone-state.ts';
import { type Key, shownKey } from './key-codec.ts';
import type { KeyedTopic, Page, Query } from './keyed-topic.ts';
import { Snapshots } from './snapshots.ts';

/** A state that follows from committed events. The program only ever gets copies of it. */
export interface Known<State> {
  readonly state: State;
  readonly version: Version;
  /** Events since the last snapshot. */
  readonly unsaved: number;
}

export interface Loaded<State> extends Known<State> {
  readonly partition: number;
  /** Whether the state includes the append with the id that was asked for. */
  readonly hasId: boolean;
}

interface LoadQuery extends Pick<Query, 'stale' | 'appendId' | 'maxWaitMs'> {
  /** True to wait beyond the deadline. A command must not, as it holds up its key and `close`. */
  readonly waitsForSchema?: boolean;
}

/**
 * Builds the states of an entity from the cache, from snapshots, and from the events that follow
 * them.
 */
export class EntityStates<State, Event> {
  readonly clone: (state: State) => State;
  readonly #topic: KeyedTopic;
  readonly #apply: StateOptions<State, Event>['apply'];
  readonly #initial: Known<State>;
  readonly #cacheSize: number;
  /** By the name of the key, the least recently used first. */
  readonly #cache = new Map<string, Known<State>>();
  readonly #snapshots: Snapshots | undefined;
  #topicId = '';

  constructor(topic: KeyedTopic, options: StateOptions<State, Event>) {
    const { initial, apply, clone = cloneState, cacheSize = 10_000, snapshots } = options;
    if (typeof apply !== 'function') throw argumentError('option `apply` must be a function');
    if (typeof clone !== 'function') throw argumentError('option `clone` must be a function');
    if (!('initial' in options) || typeof initial === 'function')
      throw argumentError('option `initial` must be the state of a key without events');
    this.clone = clone;
    this.#topic = topic;
    this.#apply = apply;
    this.#initial = { state: clone(initial), version: 'none', unsaved: 0 };
    this.#cacheSize = wholeNumber('cacheSize', cacheSize, { min: 0 });
    this.#snapshots = snapshots === undefined ? undefined : new Snapshots(topic, snapshots, apply);
  }

  /** @param from a state of this key that the caller has already */
  async load(
    key: Key,
    { waitsForSchema, ...query }: LoadQuery,
    deadline: Deadline,
    from?: Known<State>,
  ): Promise<Loaded<State>> {
    let known = from ?? this.#cache.get(key.name) ?? (await this.#start(key, deadline));
    for (;;) {
      const after = known.version === 'none' ? undefined : known.version;
      const page = await this.#topic.read(key, { after, ...query }, deadline);
      if (!query.stale && (page.version ?? -1) < (after ?? -1)) {
        // The log has lost events of this state: an operator has forced an election.
        this.#cache.delete(key.name);
        known = this.#initial;
        continue;
      }
      const { erasedVersion = -1 } = page;
      if (erasedVersion > (after ?? -1)) known = { ...this.#initial, version: erasedVersion };
      // Also a load that runs out of time leaves its progress for the next one.
      const keep = (next: Known<State>): Known<State> => this.keep(key, next, !page.more);
      if (page.records.length === 0) known = keep(known);
      else if (waitsForSchema) known = keep(await this.#after(key, known, page));
      else known = await deadline.race(this.#after(key, known, page).then(keep));
      if (!page.more)
        return { ...known, partition: page.partition, hasId: page.appendVersion !== undefined };
    }
  }

  /**
   * The state after these events. It works on a copy, so an `apply` that throws leaves nothing half
   * done.
   *
   * @param explain makes the error to throw if `apply` throws for the event with this index
   */
  fold(
    before: State,
    events: readonly Event[],
    explain: (cause: unknown, index: number) => unknown = (cause) => cause,
  ): State {
    let state = this.clone(before);
    for (let index = 0; index < events.length; index++) {
      let next: ReturnType<StateOptions<State, Event>['apply']>;
      try {
        next = this.#apply(state, events[index]!);
      } catch (cause) {
        throw explain(cause, index);
      }
      if (isPromise(next)) {
        next.catch(() => {});
        throw argumentError('`apply` of an entity must not be asynchronous');
      }
      if (next !== undefined || this.#initial.state === undefined) state = next as State;
      else if (typeof state !== 'object' || state === null) {
        throw argumentError(
          `\`apply\` returned nothing for the state ${String(state)}, which it cannot change in place; return the new state`,
        );
      }
    }
    return state;
  }

  /** Caches a state, and saves a snapshot of it in the background if one is due. */
  keep(key: Key, known: Known<State>, maySave: boolean): Known<State> {
    const { state, version } = known;
    if (version === 'none') return known;
    const isDue = maySave && known.unsaved >= (this.#snapshots?.every ?? Number.POSITIVE_INFINITY);
    if (isDue) void this.#snapshots!.save(key, this.#topicId, { state, version });
    const kept = isDue ? { state, version, unsaved: 0 } : known;
    const cached = this.#cache.get(key.name);
    this.#cache.delete(key.name);
    this.#cache.set(
      key.name,
      cached !== undefined && (cached.version as number) > version ? cached : kept,
    );
    if (this.#cache.size > this.#cacheSize) this.#cache.delete(this.#cache.keys().next().value!);
    return kept;
  }

  async #start(key: Key, deadline: Deadline): Promise<Known<State>> {
    if (this.#snapshots === undefined) return this.#initial;
    this.#topicId = (await this.#topic.open(deadline)).topicId;
    const saved = await deadline.race(this.#snapshots.load(key, this.#topicId));
    if (saved === undefined) return this.#initial;
    return { state: saved.state as State, version: saved.version, unsaved: 0 };
  }

  /** A record without a value is no event. Only a plain producer can write one. */
  async #after(key: Key, known: Known<State>, { records, partition }: Page): Promise<Known<State>> {
    const events: Event[] = [];
    const stored = records.filter(({ value }) => value !== undefined);
    for (const record of stored) {
      const event = this.#topic.codec.valueOf(record, partition);
      events.push((isPromise(event) ? await event : event) as Event);
    }
    const explain = (cause: unknown, index: number): VarveError => {
      const record = { topic: this.#topic.name, partition, offset: stored[index]!.offset };
      const subject = `\`apply\` has failed for the event of key ${shownKey(key)} at offset ${record.offset} of ${partitionName(record)}`;
      const reason = Object(cause).message ?? String(cause);
      return new VarveError('SERIALIZATION_FAILED', `${subject}: ${reason}`, { cause, record });
    };
    return {
      state: this.fold(known.state, events, explain),
      version: records.at(-1)!.offset,
      unsaved: known.unsaved + records.length,
    };
  }
}
