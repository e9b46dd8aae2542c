import { expect, test } from 'vitest';
import { hostOf } from '../../support/server-cluster.ts';
import { IDS, SickCluster } from './sick-cluster.ts';

const LINKS = [
  ['two brokers', 1, 2],
  ['the controller and a broker', 0, 1],
] as const;

test.each(LINKS.flatMap((link) => [1, 2, 3].map((seed) => [...link, seed] as const)))(
  'writes do not wait for the lag limit when the link between %s breaks (%i, %i, seed %i)',
  async (_, from, to, seed) => {
    const cluster = await SickCluster.open({}, seed);
    const { roles, wires, scheduler } = cluster;
    scheduler.after(seed * 370, () => wires.cut(hostOf(roles[from]), hostOf(roles[to])));
    expect(await cluster.write(25_000)).toBeLessThan(4_000);
    wires.mend();
    await cluster.write(8_000);
    cluster.expectInSync(...IDS);
    await cluster.expectAllRecords();
  },
);

test('a silent follower stays in sync until the lag limit if the minimum needs it', async () => {
  const cluster = await SickCluster.open({ 'min.insync.replicas': '3' });
  const { roles, wires, scheduler } = cluster;
  const before = cluster.partitions;
  wires.cut(hostOf(roles[1]), hostOf(roles[2]));
  scheduler.after(5_000, () => wires.mend());
  await cluster.write(6_000);
  expect(cluster.partitions).toEqual(before);
});
