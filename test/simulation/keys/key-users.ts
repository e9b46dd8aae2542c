import type { KeyRead } from '../../../src/base/rpc/generated/varve/v1/key.ts';
import type { Client } from '../../../src/client/api/client.ts';
import type { EventStore } from '../../../src/client/api/event-store.ts';
import type { Table } from '../../../src/client/api/table.ts';
import { VarveError } from '../../../src/client/errors.ts';
import type { Scene } from '../actors/scene.ts';
import type { SimulatedRandom } from '../env/simulated-random.ts';
import type { KeyHistory, SeenRecord, Version, Versions, Write } from './key-history.ts';
import type { KeyTopic } from './key-topics.ts';
import { RawCaller } from './raw-caller.ts';
import { appendAt, keyRead, readAt, recordsIn, versionsIn } from './raw-keys.ts';

/** One way to use keys. It writes all that it hears into the history. */
export interface KeyUser {
  /** Returns the versions that it has learnt. */
  write(write: Write): Promise<Versions | undefined>;
  /** Returns the version of the key, unless the read has failed. */
  read(topic: KeyTopic, key: string, after: number | undefined): Promise<Version | undefined>;
  /** Resolves when no attempt is under way that has begun by now. */
  settled?(): Promise<unknown>;
}

const MAX_WAIT_MS = 2_000;
/**
 * How often a call makes its store or table anew. It then looks up the topic, which costs more than
 * the call.
 */
const ANEW = 0.05;

/**
 * Sends each call to all brokers at once, and goes on with the first answer. So it asks deposed
 * leaders while their successors serve, and its repeats race with earlier attempts.
 */
export class RawUser implements KeyUser {
  readonly #scene: Scene;
  readonly #history: KeyHistory;
  readonly #random: SimulatedRandom;
  readonly #caller: RawCaller;
  readonly #stored = new WeakSet<Write>();
  readonly #attempts = new Set<Promise<unknown>>();

  constructor(scene: Scene, history: KeyHistory, random: SimulatedRandom) {
    this.#scene = scene;
    this.#caller = new RawCaller(scene);
    this.#history = history;
    this.#random = random;
  }

  async write(write: Write): Promise<Versions | undefined> {
    let learnt: Versions | undefined;
    for (let left = this.#random.between(1, 3); left > 0; left--) {
      // The checkers know one order of the records, so only a write that is stored may change it.
      const sent = this.#stored.has(write)
        ? { ...write, records: write.records.toReversed() }
        : write;
      learnt = await this.#askAll((address) => this.#append(address, write, sent));
      if (learnt !== undefined && this.#random.chance(0.7)) break;
      await this.#pause(this.#random.pick([0, 20, 300]));
    }
    return learnt;
  }

  read(topic: KeyTopic, key: string, after: number | undefined): Promise<Version | undefined> {
    const random = this.#random;
    const more = topic.isTable ? {} : { after, backwards: random.chance(0.3) };
    const read = keyRead(topic, key, { ...more, maxWaitMs: random.pick([0, 0, 0, 100]) });
    return this.#askAll((address) => this.readAt(address, topic, read));
  }

  async readAt(address: string, topic: KeyTopic, read: KeyRead): Promise<Version | undefined> {
    const began = this.#history.now();
    const response = await readAt(this.#caller, address, read, MAX_WAIT_MS);
    if (response === undefined || response.error !== undefined || response.more)
      return this.#failed(response?.error?.name);
    const records = read.backwards ? recordsIn(response).reverse() : recordsIn(response);
    const [what, key] = [`a read at ${address}`, `${Buffer.from(read.key)}`];
    const version = response.version ?? 'none';
    this.#history.read({ what, topic, key, after: read.after ?? -1, records }, began, version);
    return version;
  }

  settled(): Promise<unknown> {
    return Promise.all(this.#attempts);
  }

  async #append(address: string, write: Write, sent: Write): Promise<Versions | undefined> {
    const response = await appendAt(this.#caller, address, sent, MAX_WAIT_MS);
    if (response?.error?.name === 'VERSION_CONFLICT') {
      this.#history.conflicted(write, versionsIn(response.conflicts));
      return versionsIn(response.conflicts);
    }
    if (response === undefined || response.error !== undefined)
      return this.#failed(response?.error?.name);
    if (response.duplicate) this.#history.count('repeats recognised');
    this.#stored.add(write);
    this.#history.succeeded(write, versionsIn(response.versions));
    return versionsIn(response.versions);
  }

  #failed(name = 'no answer'): undefined {
    this.#history.count(`attempts with ${name}`);
    if (/^(UNKNOWN_SERVER_ERROR|INVALID_)/.test(name))
      this.#scene.history.complaints.push(`a sound call got ${name}`);
  }

  #askAll<T>(attempt: (address: string) => Promise<T | undefined>): Promise<T | undefined> {
    const { promise, resolve } = Promise.withResolvers<T | undefined>();
    const all = Promise.all(
      this.#scene.brokers.map(async (address) => {
        const result = await attempt(address);
        if (result !== undefined) resolve(result);
      }),
    );
    this.#attempts.add(all);
    void all.then(() => this.#attempts.delete(all));
    // A silent broker must not keep the user from the next leader.
    void Promise.race([all, this.#pause(400)]).then(() => resolve(undefined));
    return promise;
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => void this.#scene.env.timers.after(ms, resolve));
  }
}

/** Uses one topic through the library, as a program does. */
export class LibraryUser implements KeyUser {
  readonly #client: Client;
  readonly #history: KeyHistory;
  readonly #random: SimulatedRandom;
  #store: EventStore<'string'> | undefined;
  #table: Table<'string'> | undefined;

  constructor(client: Client, history: KeyHistory, random: SimulatedRandom) {
    this.#client = client;
    this.#history = history;
    this.#random = random;
  }

  async write(write: Write): Promise<Versions | undefined> {
    for (let isRepeat = false; ; isRepeat = true) {
      try {
        const versions = await this.#send(write);
        this.#history.succeeded(write, versions);
        return versions;
      } catch (error) {
        const actual = conflictsOf(error);
        if (actual !== undefined) {
          this.#history.conflicted(write, actual);
          return actual;
        }
        const code = passingCodeOf(error);
        this.#history.count(`calls with ${code}`);
        if (code !== 'OUTCOME_UNKNOWN' && !isRepeat) write.refusal = code;
        if (code !== 'OUTCOME_UNKNOWN' || this.#random.chance(0.4)) return undefined;
      }
    }
  }

  async read(topic: KeyTopic, key: string): Promise<Version | undefined> {
    const began = this.#history.now();
    let records: SeenRecord[];
    try {
      records = await (topic.isTable ? this.#get(topic, key) : this.#load(topic, key));
    } catch (error) {
      return void passingCodeOf(error);
    }
    const version = records.at(-1)?.offset ?? 'none';
    const seen = records.length === 0 ? 'empty' : version;
    this.#history.read({ what: 'a read', topic, key, after: -1, records }, began, seen);
    return version;
  }

  #storeOf(name: string): EventStore<'string'> {
    if (this.#random.chance(ANEW)) this.#store = undefined;
    this.#store ??= this.#client.eventStore(name, { value: 'string' });
    return this.#store;
  }

  #tableOf(name: string): Table<'string'> {
    if (this.#random.chance(ANEW)) this.#table = undefined;
    this.#table ??= this.#client.table(name, { value: 'string' });
    return this.#table;
  }

  async #get({ name }: KeyTopic, key: string): Promise<SeenRecord[]> {
    const { value, version } = await this.#tableOf(name).get(key, { timeoutMs: MAX_WAIT_MS });
    return version === 'none' ? [] : [{ offset: version, value: value! }];
  }

  async #load({ name }: KeyTopic, key: string): Promise<SeenRecord[]> {
    const backwards = this.#random.chance(0.3);
    const store = this.#storeOf(name);
    const records = await Array.fromAsync(store.read(key, { backwards, timeoutMs: MAX_WAIT_MS }));
    return backwards ? records.reverse() : records;
  }

  async #send({ id, topic, records, conditions }: Write): Promise<Versions> {
    const options = { id, timeoutMs: this.#random.pick([30, 500, 5_000]) };
    if (topic.isTable) {
      const { key, value } = records[0]!;
      const table = this.#tableOf(topic.name);
      const all = { ...options, expected: conditions.get(key) ?? ('any' as const) };
      const { version } = await (value === null
        ? table.delete(key, all)
        : table.put(key, value, all));
      return new Map([[key, version]]);
    }
    const store = this.#storeOf(topic.name);
    const keys = [...new Set([...records.map(({ key }) => key), ...conditions.keys()])].map(
      (key) => ({
        key,
        expected: conditions.get(key) ?? ('any' as const),
        events: records.filter((record) => record.key === key).map(({ value }) => value!),
      }),
    );
    if (keys.length > 1) {
      const { versions } = await store.appendMany(keys, options);
      return new Map(versions.map(({ key, version }) => [key, version]));
    }
    const { key, expected, events } = keys[0]!;
    const { version } = await store.append(key, events, { ...options, expected });
    return new Map([[key, version]]);
  }
}

/** The actual versions, if the error is a conflict. */
export function conflictsOf(error: unknown): Versions | undefined {
  if (!VarveError.is(error) || error.code !== 'VERSION_CONFLICT') return undefined;
  return new Map(error.conflicts!.map(({ key, actual }) => [key as string, actual]));
}

/** Faults may make a call fail, but only with an error that says to try again. */
export function passingCodeOf(error: unknown): string {
  if (VarveError.is(error) && (error.retriable || error.code === 'OUTCOME_UNKNOWN'))
    return error.code;
  throw error;
}
