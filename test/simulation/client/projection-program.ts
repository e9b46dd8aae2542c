import { posix } from 'node:path';
import type { CheckpointStore } from '../../../src/client/api/projection.ts';
import { fileStore } from '../../../src/client/replay/checkpoint-stores.ts';
import type { SimulatedRandom } from '../env/simulated-random.ts';
import { type ClientWorld, isPassing, Process } from './client-world.ts';
import { TABLE } from './writer.ts';

type Table = Map<string, bigint>;

/**
 * Keeps the compacted table in a projection with a file. It is closed, killed and away for longer
 * than tombstones stay.
 */
export class ProjectionProgram {
  readonly #world: ClientWorld;
  readonly #random: SimulatedRandom;
  readonly #machine;

  constructor(world: ClientWorld) {
    this.#world = world;
    this.#random = world.random.fork('projection');
    this.#machine = world.machine('projection');
  }

  async runInStorm(): Promise<void> {
    const random = this.#random;
    while (!this.#world.isOver) {
      await this.#live(async (process) => {
        const { close } = await this.#open(process, random.chance(0.2));
        await process.sleep(random.below(1_500));
        if (random.chance(0.6)) await close();
      });
      await this.#world.sleep(random.pick([10, 300, 2_500]));
    }
  }

  /** Starts once more, when nothing is written any more. */
  async finish(): Promise<void> {
    await this.#live((process) =>
      process.answered(async () => {
        const { projection, close } = await this.#open(process, false);
        await projection.caughtUp;
        this.#world.history.projected = projection.state;
        await close();
      }),
    );
  }

  #live(program: (process: Process) => Promise<void>): Promise<void> {
    const process = new Process(this.#world, this.#machine, '127.0.3.1');
    return process.live(() => program(process));
  }

  async #open(process: Process, failsToSave: boolean) {
    const { history } = this.#world;
    const file = fileStore<Table>('/table.json', process.env.files, posix);
    let isFailureUnheard = false;
    const store: CheckpointStore<Table> = {
      load: () => file.load(),
      save: async (saved) => {
        if (!failsToSave) return await file.save(saved);
        failsToSave = false;
        isFailureUnheard = true;
        history.count('saves that fail');
        throw new Error('the disk is full');
      },
    };
    const heard = (text: string): void => {
      this.#world.note(`the projection hears: ${text}`);
      if (text.includes('the disk is full')) isFailureUnheard = false;
      if (text.includes('rebuilds')) history.count('projections rebuilt');
    };
    const client = await process.connect(heard);
    const isSlow = this.#random.chance(0.3);
    const projection = client.projection<Table, 'string', 'string'>(TABLE, {
      key: 'string',
      value: 'string',
      initial: new Map(),
      store,
      saveIntervalMs: this.#random.pick([30, 400]),
      prefetchBytes: this.#random.pick([100, 100_000]),
      async apply(table, { key, value }) {
        if (isSlow) await process.sleep(40);
        if (value === null) table.delete(key!);
        else table.set(key!, BigInt(value));
      },
    });
    projection.done.catch((error) => {
      if (!isPassing(error))
        history.complaints.push({ checker: 'a projection is whole', problem: `${error}` });
    });
    const close = async (): Promise<void> => {
      await client.close().catch((error) => heard(`${error}`));
      const problem = 'a save has failed, and the program has not heard of it';
      if (isFailureUnheard)
        history.complaints.push({ checker: 'nothing fails in silence', problem });
    };
    return { projection, close };
  }
}
