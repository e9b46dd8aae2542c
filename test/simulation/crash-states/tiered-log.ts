import { deepStrictEqual, ok } from 'node:assert';
import { delay } from '../../../src/base/env/abortable.ts';
import { leaderEpoch, offset, producerId } from '../../../src/base/model/ids.ts';
import { offsetOf } from '../../../src/core/log/derived/keys/entries.ts';
import { CHECKPOINT_FILE } from '../../../src/core/log/format/file-names.ts';
import type { Log } from '../../../src/core/log/log.ts';
import type { Partition } from '../../../src/core/replication/partition.ts';
import { ReplicaSnapshotCopy } from '../../../src/core/replication/replica-snapshots.ts';
import {
  keyedBatch,
  LogWorld,
  orders,
  ROOT,
  recordsIn,
  topicPartition,
} from '../../unit/core/log/log-world.ts';
import { SimulatedMachine } from '../env/simulated-env.ts';

const EVERYTHING = { from: 0, to: Number.MAX_SAFE_INTEGER, isBackwards: false, limit: 1_000 };

const batchAt = (at: number): Uint8Array =>
  keyedBatch([['k', `${at}`]], { producer: { id: producerId(1), epoch: 0, baseSequence: at } });

/**
 * A log that evicts and takes seeds, and has no bucket to fall back on. Each record has an epoch of
 * its own, and a segment has two. Its methods wait, and the caller lets time pass.
 */
export class TieredLog {
  readonly #world: LogWorld;
  readonly #log: Log;

  static async open(machine: SimulatedMachine): Promise<TieredLog> {
    const world = new LogWorld(0, machine);
    const { files } = machine.env;
    const tiered = { keyIndex: 'lookup', isTiered: true, localRetentionBytes: 0 } as const;
    world.topicConfig = { ...world.topicConfig, ...tiered };
    if ((await files.stat(ROOT)) === undefined) {
      await files.makeDirectory(ROOT);
      await files.syncDirectory('.');
    }
    const directory = await world.beginOpening();
    return new TieredLog(world, directory.openLog(topicPartition, orders, world.topicConfig));
  }

  static async openWithoutCheckpoints(machine: SimulatedMachine): Promise<TieredLog> {
    const { files } = machine.env;
    const path = `${ROOT}/${CHECKPOINT_FILE}`;
    if ((await files.stat(path)) !== undefined) await files.removeFile(path);
    return await TieredLog.open(machine);
  }

  /** A log on another machine that has evicted its four records. */
  static async leaderBeside({ scheduler }: SimulatedMachine): Promise<TieredLog> {
    const leader = await TieredLog.open(
      new SimulatedMachine({ seed: 1, name: 'leader', scheduler }),
    );
    await leader.appendTo(4);
    await leader.evict(4);
    return leader;
  }

  constructor(world: LogWorld, log: Log) {
    this.#world = world;
    this.#log = log;
  }

  async appendTo(end: number): Promise<void> {
    const log = this.#log;
    for (let at: number = log.logEndOffset; at < end; at++) {
      log.append(batchAt(at), leaderEpoch(at), 'client');
      await this.#until(() => log.flushedOffset > at);
      log.commitTo(log.logEndOffset);
      if (at % 2 === 1) log.roll();
    }
  }

  async evict(end: number): Promise<void> {
    const log = this.#log;
    await this.#until(async () => (await log.evictableEnd(end, 0, 0)) === end);
    await log.evict(offset(end), log.revision);
  }

  seedFrom(leader: TieredLog): Promise<void> {
    const files = leader.#log.replicaSnapshotFiles();
    const partition = { log: this.#log, topicPartition } as Partition;
    return new ReplicaSnapshotCopy(partition, leaderEpoch(4), () => false).run({
      describeSeed: async () => (await files.describe())!,
      readSeedFile: async ({ name, position }) => ({ content: await files.read(name, position) }),
    });
  }

  /**
   * Returns the range that the disk has, as `4 to 5`.
   *
   * @throws Error unless it is allowed, and the log knows the epochs, keys and producer of all records
   */
  async check(allowed: readonly string[]): Promise<string> {
    const log = this.#log;
    const { corruption, logStartOffset, localStartOffset, logEndOffset: end } = log;
    const range = `${localStartOffset} to ${end}`;
    ok(corruption === null, `${corruption}`);
    ok(logStartOffset === 0, `the log starts at ${logStartOffset}`);
    ok(allowed.includes(range), `the disk has ${range}, not ${allowed.join(' or ')}`);
    const offsets = Array.from({ length: end }, (_, at) => offset(at));
    deepStrictEqual(
      offsets.map((at) => log.leaderEpochs.epochAt(at)),
      offsets,
    );
    for (const at of offsets.slice(localStartOffset)) {
      const read = await log.read(at, 1, end, 'sequential');
      deepStrictEqual(read.ok && recordsIn(read.batches), [`${at}:k=${at}`]);
    }
    await this.#until(() => log.keyIndex!.current !== undefined);
    const tables = log.keyIndex!.current!;
    const pointers = await tables.find(tables.hashOfKey(Buffer.from('k')), EVERYTHING);
    deepStrictEqual(pointers?.map(offsetOf), offsets);
    await log.keyIndex!.stop();
    for (const at of offsets) {
      const again = log.append(batchAt(at), leaderEpoch(end), 'client');
      ok(again.ok && again.duplicate, `the batch at ${at} is not known again`);
    }
    return range;
  }

  async #until(condition: () => boolean | Promise<boolean>): Promise<void> {
    for (let waits = 0; !(await condition()); waits++) {
      if (waits === 2_000) throw new Error('the log or its key index does not catch up');
      await delay(10, this.#world.env.timers);
    }
  }
}
