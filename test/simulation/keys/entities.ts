import type { Client } from '../../../src/client/api/client.ts';
import type { Entity } from '../../../src/client/api/entity.ts';
import { connected, sleep } from '../actors/scene.ts';
import type { SimulatedRandom } from '../env/simulated-random.ts';
import { decided, INITIAL, stateAfter } from './entity-model.ts';
import { drawKey, HOT_KEYS, type KeyScene, whileWriting } from './key-actors.ts';
import type { KeyHistory, Version, Write } from './key-history.ts';
import { EVENTS } from './key-topics.ts';
import { passingCodeOf } from './key-users.ts';

const MAX_WAIT_MS = 2_000;

interface State {
  sum: number;
  /** Of its newest event, if `apply` notes it. */
  version?: number;
}

/**
 * Two programs load and command the keys that all others write and erase. One has a cache, and the
 * other one begins at the snapshots. Now and then they race for a key, with two commands or with
 * the same one. Each may name its snapshots, and do without copies.
 */
export async function useEntities(scene: KeyScene): Promise<void> {
  const { keys } = scene;
  const random = scene.random.fork('entities');
  const clients = [await connected(scene), await connected(scene)];
  const programs = [100, 0].map(
    (cacheSize, at) => new Program(clients[at]!, cacheSize, keys, random),
  );
  for (let count = 0; !scene.isOver(); await sleep(scene, random.below(4))) {
    const key = random.chance(0.5) ? random.pick(HOT_KEYS) : drawKey(scene, random);
    if (random.chance(0.25)) {
      const program = random.pick(programs);
      await Promise.all(Array.from({ length: random.pick([1, 3]) }, () => program.look(key)));
      continue;
    }
    const begin = (): Write => {
      const id = `command/${count++}`;
      const records = Array.from({ length: random.between(1, 2) }, (_, at) => ({
        key,
        value: `${id}.${at}`,
      }));
      return keys.begin({ id, topic: EVENTS, records, conditions: new Map() });
    };
    const shared = random.chance(0.5) ? begin() : undefined;
    const racers = random.chance(0.4) ? programs : [random.pick(programs)];
    const looks = random.chance(0.3) ? [racers[0]!.look(key)] : [];
    await whileWriting(
      scene,
      Promise.all([...racers.map((program) => program.command(shared ?? begin())), ...looks]),
    );
  }
  await Promise.all(clients.map((client) => client.close()));
}

function add(state: State, event: string): void {
  state.sum = stateAfter(state.sum, event);
}

const seen = (state: State, version: Version) => ({
  state: state.sum,
  version: state.version ?? version,
});

/** One entity. It writes all that it hears into the history. */
class Program {
  readonly #entity: Entity<State, string, string, string>;
  readonly #history: KeyHistory;
  readonly #random: SimulatedRandom;

  constructor(client: Client, cacheSize: number, history: KeyHistory, random: SimulatedRandom) {
    const copyState = random.chance(0.5);
    // A state that is not copied may have moved on before its caller goes on.
    const notesVersion = !copyState || random.chance(0.5);
    const store = client.eventStore(EVENTS.name, { value: 'string' });
    const options = {
      initial: { sum: INITIAL },
      cacheSize,
      copyState,
      snapshots: {
        name: random.pick([undefined, 'a', 'b']),
        every: 4,
        schema: Number(notesVersion),
      },
    };
    this.#entity = notesVersion
      ? store.entity<State>({
          ...options,
          withContext: true,
          apply: (state, event, { version }) => add(Object.assign(state, { version }), event),
        })
      : store.entity<State>({ ...options, apply: add });
    this.#history = history;
    this.#random = random;
  }

  /** Loads a key, or gives a command that stores nothing. Both must rest on the current state. */
  async look(key: string): Promise<void> {
    const history = this.#history;
    const began = history.now();
    const options = { timeoutMs: MAX_WAIT_MS };
    const what = this.#random.pick(['a load', 'a command without events']);
    try {
      const { state, version } = await (what === 'a load'
        ? this.#entity.load(key, options)
        : this.#entity.handle(key, () => [], options));
      history.observe(what, EVENTS, began, new Map([[key, version]]));
      history.states.push({ what, topic: EVENTS, key, ...seen(state, version) });
    } catch (error) {
      passingCodeOf(error);
    }
  }

  /** After a failure it may repeat the command with its id. */
  async command(write: Write): Promise<void> {
    const [history, random] = [this.#history, this.#random];
    const { id, topic, records } = write;
    const { key } = records[0]!;
    let decisions = 0;
    const decide = ({ sum }: State): string[] => {
      if (++decisions === 2) history.count('commands decided again');
      return records.map(({ value }) => decided(value!, sum));
    };
    do {
      try {
        const options = { id, timeoutMs: random.pick([30, 500, MAX_WAIT_MS]) };
        const { state, version, duplicate } = await this.#entity.handle(key, decide, options);
        history.count(duplicate ? 'commands that were duplicates' : 'commands');
        history.succeeded(write, duplicate ? undefined : new Map([[key, version]]));
        history.states.push({ what: id, topic, key, ...seen(state, version) });
        return;
      } catch (error) {
        history.count(`commands with ${passingCodeOf(error)}`);
      }
    } while (random.chance(0.6));
  }
}
