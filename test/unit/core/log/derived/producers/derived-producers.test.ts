import { beforeEach, describe, expect, it } from 'vitest';
import { memoryEnv } from '../../../../../../src/base/env/memory-env.ts';
import type { FileSystem } from '../../../../../../src/base/env/ports.ts';
import { offset, producerId } from '../../../../../../src/base/model/ids.ts';
import { noMetrics } from '../../../../../../src/base/telemetry/no-metrics.ts';
import { DerivedProducers } from '../../../../../../src/core/log/derived/producers/derived-producers.ts';
import { saveSnapshot } from '../../../../../../src/core/log/derived/snapshot-files.ts';
import { offsetFile } from '../../../../../../src/core/log/format/file-names.ts';
import { LogReports } from '../../../../../../src/core/log/log-reports.ts';
import { budgetOf, topicPartition } from '../../log-world.ts';

const env = memoryEnv();
const newProducers = (): DerivedProducers =>
  new DerivedProducers({
    files,
    folder: 'log',
    reporter,
    budget: budgetOf(env),
    clock: env.clock,
    topicPartition,
    config: { producerIdsMax: 10 },
  });

/** Producer 1 after `count` batches of one record. */
function producersAfter(count: number): DerivedProducers {
  const producers = newProducers();
  for (let i = 0; i < count; i++) {
    const sequence = { baseSequence: i, lastSequence: i };
    const batch = { producerId: producerId(1), producerEpoch: 0, maxTimestamp: 1, ...sequence };
    producers.states.append({ ...batch, isTransactional: false }, offset(i), offset(i), 1);
  }
  return producers;
}

let files: FileSystem;
const warnings: string[] = [];
const reporter = new LogReports(
  { info: () => {}, warn: (_: object, message: string) => warnings.push(message), error: () => {} },
  noMetrics,
);

async function load(from: number, to: number) {
  const producers = newProducers();
  const range = { from: offset(from), to: offset(to) };
  const { from: at, isWhole } = await producers.load(range);
  return { at, isWhole, batches: producers.states.table.get(producerId(1))?.batches.length ?? 0 };
}

async function damage(name: string): Promise<void> {
  const file = await files.open(`log/${name}`, 'write');
  await file.write(12, [new Uint8Array([0xff])]);
  await file.close();
}

describe('producer snapshots', () => {
  beforeEach(async () => {
    warnings.length = 0;
    ({ files } = memoryEnv());
    await files.makeDirectory('log');
    for (const count of [10, 20, 30]) {
      const snapshot = producersAfter(count).snapshot();
      await saveSnapshot(files, 'log', offset(count), snapshot);
    }
  });

  it('are loaded from the newest that is not beyond the end', async () => {
    expect(await load(0, 99)).toEqual({ at: 30, isWhole: true, batches: 5 });
    expect(await load(0, 29)).toEqual({ at: 20, isWhole: true, batches: 5 });
  });

  it('are passed over if they are damaged', async () => {
    await damage(offsetFile(offset(30), '.producers'));
    expect(await load(0, 99)).toEqual({ at: 20, isWhole: true, batches: 5 });
    expect(warnings).toEqual(['a producer snapshot is not used']);
  });

  it('are of no use if what follows them is not in the log any more', async () => {
    await damage(offsetFile(offset(30), '.producers'));
    expect(await load(25, 99)).toEqual({ at: 25, isWhole: false, batches: 0 });
  });

  it('of Kafka are used only at the start of the log, as they have no aborts', async () => {
    for (const at of [10, 20, 30])
      await files.removeFile(`log/${offsetFile(offset(at), '.producers')}`);
    expect(await load(10, 99)).toEqual({ at: 10, isWhole: false, batches: 1 });
    expect(await load(0, 99)).toEqual({ at: 0, isWhole: false, batches: 0 });
  });
});
