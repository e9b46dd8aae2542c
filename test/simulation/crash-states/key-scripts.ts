import { delay } from '../../../src/base/env/abortable.ts';
import { type LeaderEpoch, leaderEpoch, offset } from '../../../src/base/model/ids.ts';
import { offsetOf } from '../../../src/core/log/derived/keys/entries.ts';
import type { Log } from '../../../src/core/log/log.ts';
import { splitBatches } from '../../../src/core/records/validate-batch.ts';
import {
  FOLDER,
  keyedBatch,
  LogWorld,
  orders,
  ROOT,
  recordsIn,
  topicPartition,
} from '../../unit/core/log/log-world.ts';
import type { SimulatedMachine } from '../env/simulated-env.ts';
import type { CrashScript, Subject } from './explorer.ts';

const KEYS = ['a', 'b', 'c'];
const EVERYTHING = { from: 0, to: Number.MAX_SAFE_INTEGER, isBackwards: false, limit: 1_000 };

/**
 * A log of events, each batch of which becomes a key file. Its methods wait, and the caller lets
 * time pass.
 */
export class KeyedLog {
  readonly #world: LogWorld;
  readonly #log: Log;

  static async open(machine: SimulatedMachine): Promise<KeyedLog> {
    const world = new LogWorld(0, machine);
    const { files } = machine.env;
    world.config = { ...world.config, keyMemtableEntries: 1 };
    world.topicConfig = { ...world.topicConfig, keyIndex: 'events', segmentBytes: 100_000 };
    if ((await files.stat(ROOT)) === undefined) {
      await files.makeDirectory(ROOT);
      await files.syncDirectory('.');
    }
    const directory = await world.beginOpening();
    return new KeyedLog(world, directory.openLog(topicPartition, orders, world.topicConfig));
  }

  constructor(world: LogWorld, log: Log) {
    this.#world = world;
    this.#log = log;
  }

  /** Appends a batch for each key, and waits for its file. */
  async append(keys: string, epoch: LeaderEpoch = leaderEpoch(0)): Promise<void> {
    const log = this.#log;
    for (const key of keys) {
      log.append(keyedBatch([[key, 'v']]), epoch, 'client');
      log.commitTo(log.logEndOffset);
      await this.#until(() => log.keyIndex!.current?.sealed.length === 0);
    }
  }

  /** Waits for a merge, and for the removal of its parts. */
  async merged(): Promise<void> {
    await this.#until(() => this.#log.keyIndex!.current?.files.length === 1);
    await delay(50, this.#world.env.timers);
  }

  async truncateTo(end: number): Promise<void> {
    await this.#log.truncateTo(offset(end));
  }

  /**
   * Returns the records of the log.
   *
   * @throws Error if the index does not agree with them, or a crash has torn one of its files
   */
  async check(): Promise<string> {
    const log = this.#log;
    const { files } = this.#world.env;
    await this.#until(() => log.keyIndex!.current !== undefined);
    const records: string[] = [];
    while (records.length < log.logEndOffset) {
      const read = await log.read(offset(records.length), 1_000_000, log.logEndOffset);
      if (!read.ok) throw new Error(read.detail);
      records.push(...recordsIn(read.batches.flatMap(splitBatches).map(({ bytes }) => bytes)));
    }
    for (const key of KEYS) {
      const stored = records.filter((record) => record.includes(`:${key}=`));
      let pointers: number[] | undefined;
      while (pointers === undefined) {
        await this.#until(() => log.keyIndex!.current !== undefined);
        const tables = log.keyIndex!.current!;
        pointers = await tables.find(tables.hashOfKey(Buffer.from(key)), EVERYTHING);
      }
      const found = pointers.map((pointer) => `${offsetOf(pointer)}:${key}=v`);
      if (`${found}` !== `${stored}`) throw new Error(`the index has ${found}, the log ${stored}`);
    }
    const torn = this.#world.reports.find(({ message }) => message.includes('key index'));
    if (torn !== undefined) throw new Error(`${torn.message}: ${JSON.stringify(torn.fields)}`);
    await log.keyIndex!.stop();
    const left = (await files.list(FOLDER)).find((name) => name.endsWith('.keys.tmp'));
    if (left !== undefined) throw new Error(`${left} is left`);
    return `${records}`;
  }

  async #until(condition: () => boolean): Promise<void> {
    for (let waits = 0; !condition(); waits++) {
      if (waits === 2_000) throw new Error('the key index does not catch up');
      await delay(10, this.#world.env.timers);
    }
  }
}

/** Other scripts check what the log keeps. The index must agree with whatever that is. */
const subject: Subject<null> = {
  expected: () => null,
  keyOf: () => '',
  inspect: async () => [],
  reopen: async (machine) => await (await KeyedLog.open(machine)).check(),
};

const script = (
  name: string,
  before: string,
  act: (log: KeyedLog) => Promise<void>,
): CrashScript<null> => ({
  name,
  async play(machine, watch) {
    const log = await KeyedLog.open(machine);
    await log.append(before);
    watch(subject);
    await act(log);
  },
});

export const keyScripts: readonly CrashScript<null>[] = [
  script('a key file and a merge', 'aba', async (log) => {
    await log.append('c');
    await log.merged();
  }),
  script('a truncation below key files', 'ab', async (log) => {
    await log.truncateTo(1);
    await log.append('c', leaderEpoch(1));
  }),
];
