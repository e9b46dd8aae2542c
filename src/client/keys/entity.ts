import { type Backoff, backoffMs } from '../../env/backoff.ts';
import type { CallOptions } from '../api/calls.ts';
import type * as api from '../api/entity.ts';
import type { Decide, EntityOptions, EntityState, Handled } from '../api/entity.ts';
import type { WriteOptions } from '../api/keys.ts';
import type { Deadline } from '../deadline.ts';
import { argumentError, VarveError } from '../errors.ts';
import { onlyKnown, wholeNumber } from '../options.ts';
import { serializationError } from '../serializer.ts';
import { Append, checkedId, outcomeUnknown, writeNames } from './append.ts';
import { EntityStates, type Loaded } from './entity-states.ts';
import { type Key, shownKey } from './key-codec.ts';
import type { KeyedTopic } from './keyed-topic.ts';

const AFTER_CONFLICT: Backoff = { firstMs: 2, maxMs: 100 };
const names = {
  initial: true,
  apply: true,
  cacheSize: true,
  clone: true,
  snapshots: true,
  maxAttempts: true,
};

export class Entity<State, KeyInput, EventInput, Event>
  implements api.Entity<State, KeyInput, EventInput, Event>
{
  readonly #topic: KeyedTopic;
  readonly #states: EntityStates<State, Event>;
  readonly #maxAttempts: number;

  /** `EventStore.entity` makes entities. */
  constructor(topic: KeyedTopic, options: EntityOptions<State, Event>) {
    onlyKnown('an entity', options, names);
    this.#topic = topic;
    this.#states = new EntityStates(topic, options);
    this.#maxAttempts = wholeNumber('maxAttempts', options.maxAttempts ?? 100, { min: 1 });
  }

  async load(
    key: KeyInput,
    options: CallOptions & { readonly stale?: boolean } = {},
  ): Promise<EntityState<State>> {
    onlyKnown('`load`', options, { stale: true, signal: true, timeoutMs: true });
    const { client, codec, name } = this.#topic;
    const query = { stale: options.stale ?? false, appendId: '', waitsForSchema: true };
    const { state, version } = await client.run(
      'read',
      `a load from ${name}`,
      options,
      (deadline) => this.#states.load(codec.key(key), query, deadline),
    );
    return { state: this.#states.clone(state), version };
  }

  async handle(
    key: KeyInput,
    decide: Decide<State, EventInput>,
    options: WriteOptions = {},
  ): Promise<Handled<State, EventInput>> {
    onlyKnown('`handle`', options, writeNames);
    if (typeof decide !== 'function')
      throw argumentError('`handle` needs a function that returns the events for a state');
    checkedId(options.id);
    const { client, codec, name } = this.#topic;
    const encoded = codec.key(key);
    return await client.run('write', `a command on ${name}`, options, (deadline) =>
      client.commandTurns.run([encoded.name], deadline, () =>
        this.#handle(encoded, decide, options, deadline),
      ),
    );
  }

  async #handle(
    key: Key,
    decide: Decide<State, EventInput>,
    options: WriteOptions,
    deadline: Deadline,
  ): Promise<Handled<State, EventInput>> {
    const states = this.#states;
    const appendId = options.id ?? '';
    const confirmed = { stale: false, appendId };
    // The first load may be stale, because the append checks its version.
    let loaded = await states.load(key, { stale: true, appendId }, deadline);
    let isConfirmed = false;
    for (let conflicts = 0; !loaded.hasId; isConfirmed = true) {
      const decision = await deadline.race(decisionOf(decide, states.clone(loaded.state)));
      if (decision.events.length === 0) {
        // No append checks this decision, so the state that it rests on must be confirmed.
        const seen = loaded;
        if (!isConfirmed) loaded = await states.load(key, confirmed, deadline, seen);
        if (loaded.version !== seen.version) continue;
        if ('refusal' in decision) throw decision.refusal;
        return this.#resultOf(loaded, [], false);
      }
      const outcome = await this.#store(key, loaded, decision.events, options, deadline);
      if (!(outcome instanceof VarveError)) return outcome;
      if (++conflicts >= this.#maxAttempts) throw contended(key, outcome, conflicts);
      deadline.lastError = outcome;
      loaded = await states.load(key, confirmed, deadline, loaded);
      if (loaded.hasId) break;
      // A busy key nearly always has an append under way, so a retry at a random moment would
      // starve. This pause ends with that append and brings its events: one round trip before its
      // writer has loaded again.
      const { random } = this.#topic.client.parts.env;
      const maxWaitMs = Math.ceil(backoffMs(AFTER_CONFLICT, conflicts - 1, random));
      loaded = await states.load(key, { stale: true, appendId, maxWaitMs }, deadline, loaded);
    }
    return this.#resultOf(loaded, [], true);
  }

  /** Returns the conflict instead of throwing it, as `apply` may throw anything. */
  async #store(
    key: Key,
    loaded: Loaded<State>,
    events: readonly EventInput[],
    options: WriteOptions,
    deadline: Deadline,
  ): Promise<Handled<State, EventInput> | VarveError> {
    const values = Array.from(events, (event) => this.#topic.codec.value(event));
    const append = new Append(this.#topic, [{ key, expected: loaded.version, values }], options);
    // An event that cannot be read or applied would make every later load fail, so it is tried
    // first.
    const state = this.#states.fold(loaded.state, await deadline.race(this.#asRead(values)));
    const outcome = await append.send(deadline).catch((error: unknown) => {
      if (error instanceof VarveError && error.code === 'VERSION_CONFLICT') return error;
      throw error;
    });
    if (outcome instanceof VarveError) return outcome;
    const { offset: version, duplicate, id } = outcome.written;
    if (!duplicate) {
      const known = { state, version, unsaved: loaded.unsaved + events.length };
      const kept = this.#states.keep(key, known, true);
      return this.#resultOf({ ...loaded, ...kept }, events, false);
    }
    // Another process may have stored other events under this id. Only the log knows them.
    const stored = await this.#states
      .load(key, { stale: false, appendId: '' }, deadline, loaded)
      .catch((error: unknown) => {
        throw VarveError.is(error) ? outcomeUnknown(error, id) : error;
      });
    return this.#resultOf(stored, [], true);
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
    { state, version, partition }: Loaded<State>,
    events: readonly EventInput[],
    duplicate: boolean,
  ): Handled<State, EventInput> {
    const offset = version === 'none' ? -1 : version;
    const topic = this.#topic.name;
    return {
      state: this.#states.clone(state),
      version,
      events,
      duplicate,
      topic,
      partition,
      offset,
    };
  }
}

async function decisionOf<State, Event>(
  decide: Decide<State, Event>,
  state: State,
): Promise<{ readonly events: readonly Event[]; readonly refusal?: unknown }> {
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
