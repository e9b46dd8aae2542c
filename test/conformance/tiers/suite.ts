import { deepStrictEqual, ok } from 'node:assert/strict';
import { until } from '../../support/cluster-processes.ts';
import { untilInSync } from '../../support/tier-progress.ts';
import type { Suite } from '../check.ts';
import { nodeProgram } from '../kafka/node-clients.ts';
import { History, TOPIC } from './history.ts';
import { IDS, loseDisk, restartAll, type Site, type SiteOptions, startSite } from './site.ts';
import { checkErasure, checkWallets, fillWallets, WALLETS } from './wallets.ts';

interface Prepared extends Site {
  readonly history: History;
  /** The folder in which kafkajs is installed. */
  readonly packages: string;
}

/** A history that is larger than the disks. Each check builds on those before it. */
export const tierSuite = (options: SiteOptions): Suite<Prepared> => ({
  name: `tiers, ${options.diskMb} MB${options.isEncrypted ? ', encrypted' : ''}`,
  async prepare(folder) {
    const packages = (await nodeProgram('kafkajs')).env!['CLIENT_PACKAGES']!;
    const site = await startSite(folder, options);
    return { ...site, packages, history: new History(site.client) };
  },
  checks: {
    'the events of a store leave the disks': fillWallets,
    'three nodes take five times a disk, while they and the bucket are killed and a disk is lost': (
      site,
    ) => writeThroughFaults(site, options.diskMb * 1e6),
    'the bucket has what no disk can hold': async ({ store }) => {
      const objects = await Array.fromAsync(store.list(''));
      ok(objects.reduce((sum, { bytes }) => sum + bytes, 0) > 4 * options.diskMb * 1e6);
      deepStrictEqual(
        objects.filter(({ name }) => name.endsWith('.age') !== options.isEncrypted),
        [],
      );
    },
    'the replaced node leads, and keys have their events and versions': async (site) => {
      await leadEvenly(site);
      await checkWallets(site);
    },
    'kafkajs replays every record, while the bucket is killed': (site) =>
      site.history.replayByKafkajs(site.cluster, site.packages, () => bounce(site.minio)),
    'our client replays every record, while the bucket and a node are killed': (site) =>
      site.history.replay(() => bounce(site.minio, site.cluster.node(1))),
    'the events of an erased key are in no object after the stated time': checkErasure,
  },
});

async function writeThroughFaults(site: Prepared, diskBytes: number): Promise<void> {
  const { cluster, minio, history } = site;
  // Without a local retention, only the lack of space evicts.
  const segmentBytes = Math.min(diskBytes / 25, 64 * 2 ** 20);
  await history.create({ 'remote.storage.enable': 'true', 'segment.bytes': segmentBytes });
  await history.write(diskBytes / 4, () => minio.kill());
  // Nodes start and take records without the bucket.
  await restartAll(site);
  await history.write(diskBytes / 4);
  await minio.start();
  await history.write(diskBytes, () => bounce(cluster.node(1)));
  await history.write(diskBytes, () => bounce(minio, cluster.node(2)));
  for (const id of IDS) await untilInSync(cluster, id);
  await history.write(diskBytes / 2, () => loseDisk(site, 3));
  await history.write(diskBytes / 2, () => cluster.start(3));
  await untilInSync(cluster, 3);
  // It comes back behind all that the others have on their disks.
  await cluster.node(1).kill();
  await history.write(diskBytes);
  await history.write(diskBytes / 2, () => cluster.start(1));
}

async function bounce(
  ...processes: { kill(): Promise<void>; start(): Promise<void> }[]
): Promise<void> {
  await Promise.all(processes.map((each) => each.kill()));
  await Promise.all(processes.map((each) => each.start()));
}

async function leadEvenly({ cluster, client }: Site): Promise<void> {
  for (const id of IDS) await untilInSync(cluster, id);
  await until('each node leads a partition of each topic', async () => {
    await client.admin().electLeaders();
    const topics = await client.admin().describeTopics([TOPIC, WALLETS]);
    return topics.every(({ partitions }) =>
      IDS.every((id) => partitions.some(({ leaderId }) => leaderId === id)),
    );
  });
}
