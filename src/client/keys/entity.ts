import { type Backoff, backoffMs } from '../../base/env/backoff.ts';
import type * as api from '../api/entity.ts';
import type { CommandResult, Decide, EntityState } from '../api/entity.ts';
import type { EventOptions } from '../api/keys.ts';
import type { Call } from '../client-env.ts';
import type { Deadline } from '../deadline.ts';
import { argumentError, VarveError } from '../errors.ts';
import { isPromise } from '../is-promise.ts';
import { observed } from '../opentelemetry.ts';
import { onlyKnown, wholeNumber } from '../options.ts';
import { serializationError } from '../serializer.ts';
import { Append, checkedId, eventNames, forLater, outcomeUnknown, serialized } from './append.ts';
import { EntityStates, type Loaded } from './entity-states.ts';
import { type Key, shownKey } from './key-codec.ts';
import type { KeyedTopic } from './keyed-topic.ts';
import { checkedAsOf, pastVersion } from './past-versions.ts';
import type { Known } from './reducer.ts';

const AFTER_CONFLICT: Backoff = { firstMs: 2, maxMs: 100 };
const names = {
  initial: true,
  apply: true,
  withContext: true,
  cacheSize: true,
  clone: true,
  copyState: true,
  snapshots: true,
  maxAttempts: true,
};

/** Loads the state of a key from its events, and runs commands against that state. */
export class Entity<State, KeyInput, EventInput, Event>
  implements api.Entity<State, KeyInput, EventInput, Event>
{
  readonly #topic: KeyedTopic;
  readonly #states: EntityStates<State, Event>;
  readonly #maxAttempts: number;

  /** `EventStore.entity` makes entities. */
  constructor(topic: KeyedTopic, options: api.EntityDefinition<State, Event, never>) {
    onlyKnown('an entity', options, names);
    this.#topic = topic;
    this.#states = new EntityStates(topic, options);
    this.#maxAttempts = wholeNumber('maxAttempts', options.maxAttempts ?? 100, { min: 1 });
  }

  async load(key: KeyInput, options: api.LoadOptions = {}): Promise<EntityState<State>> {
    onlyKnown('`load`', options, { asOf: true, stale: true, signal: true, timeoutMs: true });
    const { client, codec, name } = this.#topic;
    const { stale = false } = options;
    const asOf = options.asOf === undefined ? undefined : checkedAsOf(options.asOf);
    const query = { stale, appendId: '', waitsForSchema: options };
    const encoded = codec.key(key);
    const load = async (deadline: Deadline): Promise<Known<State>> => {
      if (asOf === undefined) return (await this.#states.load(encoded, query, deadline)).known;
      const version = await pastVersion(this.#topic, encoded, { asOf, stale }, deadline);
      return await this.#states.loadAt(encoded, version, query, deadline);
    };
    const known = await this.#observed({ operation: 'load' }, () =>
      client.run('read', `a load from ${name}`, options, load),
    );
    return { state: this.#states.reducer.handOut(known), version: known.version };
  }

  async handle(
    key: KeyInput,
    decide: Decide<State, EventInput>,
    options: EventOptions<Event> = {},
  ): Promise<CommandResult<State, EventInput, Event>> {
    onlyKnown('`handle`', options, eventNames);
    if (typeof decide !== 'function')
      throw argumentError('`handle` needs a function that returns the events for a state');
    checkedId(options.id);
    const { client, codec, name } = this.#topic;
    const encoded = codec.key(key);
    const own = forLater(options);
    const handle = () =>
      client.run('write', `a command on ${name}`, options, (deadline) =>
        client.commandMutex.run([encoded.name], deadline, () =>
          this.#handle(encoded, decide, own, deadline),
        ),
      );
    return await client.task(() => this.#observed({ operation: 'handle' }, handle));
  }

  #observed<T>(call: Omit<Call, 'topic'>, work: () => Promise<T>): Promise<T> {
    const { client, name: topic } = this.#topic;
    return observed(client.deps.env, { ...call, topic }, work);
  }

  async #handle(
    key: Key,
    decide: Decide<State, EventInput>,
    options: EventOptions<Event>,
    deadline: Deadline,
  ): Promise<CommandResult<State, EventInput, Event>> {
    const states = this.#states;
    const appendId = options.id ?? '';
    const confirmed = { stale: false, appendId };
    // The first load may be stale, because the append checks its version.
    let loaded = await this.#observed({ operation: 'load' }, () =>
      states.load(key, { stale: true, appendId }, deadline),
    );
    let isConfirmed = false;
    for (let conflicts = 0; loaded.appendVersion === undefined; isConfirmed = true) {
      const decision = await deadline.race(this.#decide(decide, loaded.known));
      if (decision.events.length === 0) {
        // No append checks this decision, so the state that it rests on must be confirmed.
        const seen = loaded;
        if (!isConfirmed) loaded = await states.catchUp(key, confirmed, deadline, seen.known);
        if (loaded.version !== seen.version) continue;
        if ('refusal' in decision) throw decision.refusal;
        return this.#resultOf(loaded, { events: [], stored: [], duplicate: false });
      }
      const outcome = await this.#store(key, loaded, decision.events, options, deadline);
      if (!(outcome instanceof VarveError)) return outcome;
      if (++conflicts >= this.#maxAttempts) throw contended(key, outcome, conflicts);
      deadline.lastError = outcome;
      loaded = await states.catchUp(key, confirmed, deadline, loaded.known);
      if (loaded.appendVersion !== undefined) break;
      // A busy key nearly always has an append under way, so a retry at a random moment would
      // starve. This pause ends with that append and brings its events: one round trip before its
      // writer has loaded again.
      const { random } = this.#topic.client.deps.env;
      const maxWaitMs = Math.ceil(backoffMs(AFTER_CONFLICT, conflicts - 1, random));
      loaded = await states.catchUp(
        key,
        { stale: true, appendId, maxWaitMs },
        deadline,
        loaded.known,
      );
    }
    return await this.#repeated(key, loaded, loaded.appendVersion!, deadline);
  }

  async #decide(
    decide: Decide<State, EventInput>,
    known: Known<State>,
  ): Promise<Decision<EventInput>> {
    const { reducer } = this.#states;
    const wasUntouched = reducer.isUntouched(known);
    const decision = await decisionOf(decide, reducer.handOut(known));
    // A load may have applied events meanwhile.
    if (!wasUntouched || known.version !== 'none' || reducer.isUntouched(known)) return decision;
    throw argumentError(
      'the function of `handle` has changed the state, which only `apply` may do with `copyState: false`; nothing was stored',
    );
  }

  /** Returns the conflict instead of throwing it, as `apply` may throw anything. */
  async #store(
    key: Key,
    loaded: Loaded<State>,
    events: readonly EventInput[],
    options: EventOptions<Event>,
    deadline: Deadline,
  ): Promise<CommandResult<State, EventInput, Event> | VarveError> {
    const { codec, client } = this.#topic;
    const { reducer } = this.#states;
    const { known, partition } = loaded;
    const encoded = codec.events(events, options.eventHeaders);
    const values = encoded.values.some(isPromise)
      ? await serialized(encoded.values, deadline)
      : (encoded.values as readonly Uint8Array[]);
    const append = new Append(
      this.#topic,
      [{ key, expected: loaded.version, ...encoded, values }],
      options,
    );
    // An event that cannot be read or applied would make every later load fail, so it is tried
    // first. The state may keep its events, so the application gets others.
    const stored = await deadline.race(this.#asRead(values));
    const next = loaded.version === 'none' ? 0 : loaded.version + 1;
    const estimate = () => append.storedAt(next, client.deps.env.clock.wallMs());
    let tried = reducer.copies
      ? reducer.try(key, known, await deadline.race(this.#asRead(values)), estimate)
      : undefined;
    const sent = this.#observed({ operation: 'append', isStep: true }, () => append.send(deadline));
    const outcome = await sent.catch((error: unknown) => {
      if (error instanceof VarveError && error.code === 'VERSION_CONFLICT') return error;
      throw error;
    });
    if (outcome instanceof VarveError) return outcome;
    const { offset: version, duplicate, id } = outcome.written;
    const decided = { events, stored, duplicate };
    try {
      if (duplicate || (tried === undefined && outcome.timestampMs === undefined)) {
        // Only the log knows the time, or the events that another process has stored under this id.
        const query = { stale: false, appendId: '' };
        const now = await this.#states.catchUp(key, query, deadline, known);
        return duplicate
          ? await this.#repeated(key, now, version, deadline)
          : this.#resultOf(now, decided);
      }
      if (tried === undefined) {
        const { timestampMs, principal } = outcome;
        const records = append.storedAt(version - events.length + 1, timestampMs!, principal);
        tried = await deadline.race(this.#states.after(key, known, records, partition));
      } else tried.version = version;
      return this.#resultOf({ known: this.#states.keep(key, tried, true), partition }, decided);
    } catch (error) {
      throw VarveError.is(error) ? outcomeUnknown(error, id) : error;
    }
  }

  /** The result of a command whose id is stored. Its last event has this version at most. */
  async #repeated(
    key: Key,
    loaded: Loaded<State>,
    version: number,
    deadline: Deadline,
  ): Promise<CommandResult<State, EventInput, Event>> {
    const records = await this.#topic.readAppend(key, version, deadline);
    const stored = await deadline.race(this.#topic.codec.valuesOf(records, loaded.partition));
    return this.#resultOf(loaded, { events: [], stored: stored as Event[], duplicate: true });
  }

  /** The events as every other process will read them. */
  async #asRead(values: readonly Uint8Array[]): Promise<Event[]> {
    const { codec, name } = this.#topic;
    const events: Event[] = [];
    try {
      for (const value of values)
        events.push((await codec.decodeValue(Buffer.from(value))) as Event);
    } catch (cause) {
      throw serializationError(cause, `an event for ${name} could not be read back`);
    }
    return events;
  }

  #resultOf(
    { known, partition }: Pick<Loaded<State>, 'known' | 'partition'>,
    command: Pick<CommandResult<State, EventInput, Event>, 'events' | 'stored' | 'duplicate'>,
  ): CommandResult<State, EventInput, Event> {
    const { version } = known;
    const offset = version === 'none' ? -1 : version;
    const state = this.#states.reducer.handOut(known);
    return { state, version, ...command, topic: this.#topic.name, partition, offset };
  }
}

interface Decision<Event> {
  readonly events: readonly Event[];
  readonly refusal?: unknown;
}

async function decisionOf<State, Event>(
  decide: Decide<State, Event>,
  state: State,
): Promise<Decision<Event>> {
  let events: readonly Event[];
  try {
    events = await decide(state);
  } catch (refusal) {
    return { events: [], refusal };
  }
  if (Array.isArray(events)) return { events };
  throw argumentError('the function of `handle` must return a list of events; [] stores none');
}

const contended = (key: Key, cause: VarveError, attempts: number): VarveError =>
  new VarveError(
    'VERSION_CONFLICT',
    `other writers changed key ${shownKey(key)} during each of ${attempts} attempts (option \`maxAttempts\`); nothing was stored`,
    { cause, conflicts: cause.conflicts!, retriable: true },
  );
