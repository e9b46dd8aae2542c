import { expect, test } from 'vitest';
import { DiskProbe } from '../../../../../src/core/log/disk/disk-probe.ts';
import { simulatedEnv } from '../../../../simulation/env/simulated-env.ts';

async function probed() {
  const machine = simulatedEnv({ seed: 1 });
  const warnings: string[] = [];
  const probe = new DiskProbe('', {
    ...machine.env,
    reporter: { warn: (_, message) => warnings.push(message) },
    space: { refresh: async () => {}, isShort: true, missingBytes: 1, usable: {} },
  });
  const pass = (ms: number) => machine.scheduler.run(machine.scheduler.nowMs + ms);
  /** The highest latency that heartbeats report in this time. */
  const highest = async (forMs: number): Promise<number> => {
    let highestMs = 0;
    for (let ms = 0; ms < forMs; ms += 250) {
      highestMs = Math.max(highestMs, probe.report()?.latencyMs ?? 0);
      await pass(250);
    }
    return highestMs;
  };
  expect(probe.report()).toBeUndefined();
  await highest(6_000);
  return { machine, disk: machine.disk, probe, warnings, pass, highest };
}

test('one slow write does not show, but a slow disk does', async () => {
  const { disk, highest } = await probed();
  disk.plan({ operation: 'sync', path: /./, delayMs: 2_000 });
  expect(await highest(8_000)).toBeLessThan(100);
  disk.faults.syncDelayMs = 500;
  expect(await highest(5_000)).toBeGreaterThan(490);
});

test('a write that hangs shows before it ends', async () => {
  const { disk, highest } = await probed();
  disk.plan({ operation: 'sync', path: /./, isStuck: true });
  expect(await highest(5_000)).toBeGreaterThan(3_000);
});

test('a busy event loop does not make the disk look slow', async () => {
  const { machine, probe, pass } = await probed();
  for (let round = 0; round < 6; round++) {
    await pass(1_000);
    expect(probe.report()!.latencyMs).toBeLessThan(100);
    machine.pause();
    await pass(800);
    machine.resume();
  }
});

test('a disk that refuses the probe is still reported as full, with one warning', async () => {
  const { disk, probe, warnings, highest } = await probed();
  disk.plan({ path: /./, code: 'ENOSPC', times: Infinity });
  await highest(6_000);
  expect(probe.report()).toMatchObject({ isFull: true, hasSpace: false });
  expect(warnings).toHaveLength(1);
});
