import { inSlices } from '../../src/base/env/in-slices.ts';
import { nodeEnv } from '../../src/base/env/node-env.ts';
import { needsOf } from '../../src/core/controller/repair/needs.ts';
import { weaknessesOf } from '../../src/core/controller/repair/weaknesses.ts';
import { GONE_MS, RepairModel } from '../../test/support/repair-model.ts';

const BROKERS = 100;
const PARTITIONS = 100_000;

/** What the decisions of automatic repair cost a controller of 100 simulated brokers. */
export async function runPlanning(): Promise<number> {
  for (const perTopic of [100, 10]) {
    console.log(
      `${BROKERS} brokers in three racks, ${PARTITIONS / perTopic} topics of ${perTopic} partitions`,
    );
    const model = RepairModel.of('abc'.repeat(BROKERS).slice(0, BROKERS - 1));
    model.createMany(PARTITIONS / perTopic, perTopic);
    await measure('a look at a balanced cluster', needsOf(model.situation()));
    await measure('the weaknesses for health', weaknessesOf(model.situation(), []));
    model.join('a');
    model.nowMs += GONE_MS;
    await measure('a batch for a new broker', needsOf(model.situation()));
    model.crash(4);
    model.nowMs += GONE_MS;
    await measure('a batch for a broker that is gone', needsOf(model.situation()));
  }
  return 0;
}

async function measure(name: string, steps: Generator<void, unknown>): Promise<void> {
  const slicesMs: number[] = [];
  const env = nodeEnv();
  const cpuMs = (): number => {
    const { user, system } = process.threadCpuUsage();
    return (user + system) / 1000;
  };
  let beganMs = cpuMs();
  const nextTurn = (work: () => void): void => {
    slicesMs.push(cpuMs() - beganMs);
    setImmediate(() => {
      beganMs = cpuMs();
      work();
    });
  };
  await inSlices(steps, {
    clock: env.clock,
    timers: { ...env.timers, nextTurn } as typeof env.timers,
  });
  slicesMs.push(cpuMs() - beganMs);
  slicesMs.sort((a, b) => a - b);
  const total = slicesMs.reduce((a, b) => a + b);
  console.log(
    `  ${name}: ${total.toFixed(0)} ms of CPU in ${slicesMs.length} slices, median ${slicesMs[slicesMs.length >> 1]!.toFixed(0)} ms, longest ${slicesMs.at(-1)!.toFixed(0)} ms`,
  );
}
