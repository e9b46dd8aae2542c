import { orAbort } from '../../base/env/abortable.ts';
import type { KeyRecord } from '../../base/rpc/generated/varve/v1/key.ts';
import type { CallOptions } from '../api/calls.ts';
import type { EntityDefinition } from '../api/entity.ts';
import type { Version } from '../api/keys.ts';
import type { Deadline } from '../deadline.ts';
import { wholeNumber } from '../options.ts';
import type { Key } from './key-codec.ts';
import type { KeyedTopic, Query } from './keyed-topic.ts';
import { requireUnerased } from './past-versions.ts';
import { type Known, Reducer } from './reducer.ts';
import { Snapshots } from './snapshots.ts';

export interface Loaded<State> {
  readonly known: Known<State>;
  /** The version of `known` at the end of the load. A state that is not copied may move on. */
  readonly version: Version;
  readonly partition: number;
  /** The version that the append with the id that was asked for has given, if it is stored. */
  readonly appendVersion?: number | undefined;
}

interface LoadQuery extends Pick<Query, 'stale' | 'appendId' | 'maxWaitMs'> {
  /** Set to wait beyond the deadline. A command must not, as it holds up its key and `close`. */
  readonly waitsForSchema?: Pick<CallOptions, 'signal'>;
}

/**
 * Builds the states of an entity from the cache, from snapshots, and from the events that follow
 * them.
 */
export class EntityStates<State, Event> {
  readonly reducer: Reducer<State, Event>;
  readonly #topic: KeyedTopic;
  readonly #cacheSize: number;
  /** By the name of the key, the least recently used first. */
  readonly #cache = new Map<string, Known<State>>();
  /** The loads of keys that were not in the cache. Each gives its state, or why it has none. */
  readonly #coldLoads = new Map<string, Promise<Known<State> | 'ended' | 'failed'>>();
  readonly #snapshots: Snapshots | undefined;
  #topicId = '';

  constructor(topic: KeyedTopic, options: EntityDefinition<State, Event, never>) {
    const { cacheSize = 10_000, snapshots } = options;
    this.reducer = new Reducer(topic, options);
    this.#topic = topic;
    this.#cacheSize = wholeNumber('cacheSize', cacheSize, { min: 0 });
    this.#snapshots =
      snapshots === undefined ? undefined : new Snapshots(topic, snapshots, options);
  }

  /** Loads of one key share the replay of its history. Then each asks for what is newer. */
  async load(key: Key, query: LoadQuery, deadline: Deadline): Promise<Loaded<State>> {
    // A stale load must not wait for one that needs a confirmed leader.
    const name = `${query.stale}/${key.name}`;
    let joined: Known<State> | 'ended' | 'failed' = 'ended';
    // If the caller of that load gives up, one of those that wait takes its place.
    while (joined === 'ended' && this.#coldLoads.has(name))
      joined = await deadline.race(this.#coldLoads.get(name)!);
    const known = typeof joined === 'object' ? joined : this.#cache.get(key.name);
    if (known !== undefined) return await this.catchUp(key, query, deadline, known);
    const loading = this.#start(key, deadline).then((start) =>
      this.catchUp(key, query, deadline, start),
    );
    if (this.#coldLoads.has(name)) return await loading;
    // A load may wait for a schema beyond its deadline, but others must not wait for that.
    const shared = deadline
      .race(loading)
      .then(
        ({ known }) => known,
        (error) => (error === deadline.reason ? 'ended' : 'failed'),
      )
      .finally(() => this.#coldLoads.delete(name));
    this.#coldLoads.set(name, shared);
    return await loading;
  }

  /** Reads the events that follow a state of this key. */
  async catchUp(
    key: Key,
    { waitsForSchema, ...query }: LoadQuery,
    deadline: Deadline,
    from: Known<State>,
  ): Promise<Loaded<State>> {
    for (let known = from, pages = 1; ; pages++) {
      const after = known.version === 'none' ? undefined : known.version;
      const page = await this.#topic.read(key, { after, ...query }, deadline);
      if (!query.stale && (page.version ?? -1) < (after ?? -1)) {
        // The log has lost events of this state: an operator has forced an election.
        this.#cache.delete(key.name);
        known = this.reducer.initial('none');
        continue;
      }
      const { erasedVersion = -1, records, partition, more, appendVersion } = page;
      if (erasedVersion > (after ?? -1)) known = this.reducer.initial(erasedVersion);
      // Also a load that runs out of time leaves progress for the next one. Each time that costs a
      // copy of the state, so the distances double.
      const isKept = !more || Number.isInteger(Math.log2(pages));
      const keep = (next: Known<State>): Known<State> =>
        isKept ? this.keep(key, next, !more) : next;
      if (records.length === 0) known = keep(known);
      else {
        const next = this.after(key, known, records, partition).then(keep);
        known = await (waitsForSchema ? orAbort(next, waitsForSchema.signal) : deadline.race(next));
      }
      if (!more) return { known, version: known.version, partition, appendVersion };
    }
  }

  /** The state at a version that the key has had. It goes neither into the cache nor a snapshot. */
  async loadAt(
    key: Key,
    version: Version,
    { stale, waitsForSchema }: Required<Pick<LoadQuery, 'stale' | 'waitsForSchema'>>,
    deadline: Deadline,
  ): Promise<Known<State>> {
    if (version === 'none') return this.reducer.initial(version);
    // A cached state that is not copied moves on, also while the caller holds it.
    let known = this.reducer.copies ? this.#cache.get(key.name) : undefined;
    if (known === undefined || offsetOf(known) > version) known = await this.#start(key, deadline);
    if (offsetOf(known) > version) known = this.reducer.initial('none');
    for (;;) {
      const after = known.version === 'none' ? undefined : known.version;
      const page = await this.#topic.read(key, { after, before: version + 1, stale }, deadline);
      requireUnerased(this.#topic, key, version, page);
      const { erasedVersion = -1, records, partition } = page;
      if (erasedVersion > offsetOf(known)) known = this.reducer.initial(erasedVersion);
      const decoded = this.#topic.codec.valuesOf(records, partition);
      const events = (await orAbort(decoded, waitsForSchema.signal)) as Event[];
      known = this.reducer.fold(key, known, { records, events, partition });
      if (!page.more) return known;
    }
  }

  /** The state after these stored records of a key. */
  async after(
    key: Key,
    known: Known<State>,
    records: readonly KeyRecord[],
    partition: number,
  ): Promise<Known<State>> {
    const events = (await this.#topic.codec.valuesOf(records, partition)) as Event[];
    this.#snapshots?.noteEvents(records, events);
    // Another load may have applied some of them meanwhile.
    const cached = this.#cache.get(key.name);
    const isAhead = cached !== undefined && offsetOf(cached) > offsetOf(known);
    const from = isAhead && offsetOf(cached) <= records.at(-1)!.offset ? cached : known;
    try {
      return this.reducer.fold(key, from, { records, events, partition });
    } catch (error) {
      if (this.#cache.get(key.name)?.failure !== undefined) this.#cache.delete(key.name);
      throw error;
    }
  }

  /** Caches a state, and saves a snapshot of it in the background if one is due. */
  keep(key: Key, known: Known<State>, maySave: boolean): Known<State> {
    const { state, version, failure } = known;
    if (failure !== undefined) throw failure;
    known.isShared = true;
    if (version === 'none') return known;
    if (maySave && known.unsaved >= (this.#snapshots?.every ?? Number.POSITIVE_INFINITY)) {
      this.#snapshots!.save(key, this.#topicId, { state, version });
      known.unsaved = 0;
    }
    const cached = this.#cache.get(key.name);
    this.#cache.delete(key.name);
    this.#cache.set(key.name, cached !== undefined && offsetOf(cached) > version ? cached : known);
    if (this.#cache.size > this.#cacheSize) this.#cache.delete(this.#cache.keys().next().value!);
    return known;
  }

  async #start(key: Key, deadline: Deadline): Promise<Known<State>> {
    if (this.#snapshots === undefined) return this.reducer.initial('none');
    this.#topicId = (await this.#topic.open(deadline)).topicId;
    const saved = await deadline.race(this.#snapshots.load(key, this.#topicId));
    if (saved === undefined) return this.reducer.initial('none');
    return { state: saved.state as State, version: saved.version, unsaved: 0, isShared: false };
  }
}

const offsetOf = ({ version }: Known<unknown>): number => (version === 'none' ? -1 : version);
