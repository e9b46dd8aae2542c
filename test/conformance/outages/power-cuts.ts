import { deepStrictEqual, notStrictEqual } from 'node:assert/strict';
import type { Client } from '../../../src/client/main.ts';
import { ClusterProcesses, until } from '../../support/cluster-processes.ts';
import { MissingToolchainError, type Suite } from '../check.ts';
import { FragileDisk } from './fragile-disk.ts';
import { SteadyLoad } from './steady-load.ts';

const CUTS = 3;
const NOTHING = { lost: 0, doubled: 0 };

/** Three nodes on one disk. */
interface Prepared extends AsyncDisposable {
  readonly client: Client;
  readonly disk: FragileDisk;
  cutPower(): Promise<void>;
}

/** All nodes lose power at once, and start again. */
export async function cutPowerOf(cluster: ClusterProcesses, disk: FragileDisk): Promise<void> {
  await disk.cutPower();
  await Promise.all([...cluster.nodes.values()].map((node) => node.kill()));
  await disk.restorePower();
  await cluster.start(...cluster.nodes.keys());
}

async function prepare(folder: string): Promise<Prepared> {
  if (process.getuid?.() !== 0) {
    throw new MissingToolchainError('only root can mount a disk whose power can be cut');
  }
  const cluster = await ClusterProcesses.prepared();
  const ids = [...cluster.nodes.keys()];
  const killAll = () => Promise.all(ids.map((id) => cluster.node(id).kill()));
  const disk = await FragileDisk.mounted(`${folder}/disk`, cluster.folder.path);
  await cluster.start(...ids);
  const client = await cluster.connect();
  return {
    client,
    disk,
    cutPower: () => cutPowerOf(cluster, disk),
    async [Symbol.asyncDispose]() {
      await client.close();
      await killAll();
      await disk[Symbol.asyncDispose]();
      await cluster[Symbol.asyncDispose]();
    },
  };
}

/**
 * The power of all nodes of a cluster is cut, or their disk is filled, while records are sent to
 * them.
 */
export const powerCutSuite: Suite<Prepared> = {
  name: 'power cuts',
  prepare,
  checks: {
    'nothing of a durable topic is lost': async ({ client, cutPower }) => {
      const load = new SteadyLoad(client, 'durable');
      await load.begin();
      for (let cut = 0; cut < CUTS; cut++) {
        await load.goOn(1_000);
        await cutPower();
      }
      await load.goOn(1_000);
      await load.end();
      deepStrictEqual(await load.differences(), NOTHING);
    },
    'a full disk refuses records, keeps taking metadata, and loses nothing': async ({
      client,
      disk,
    }) => {
      const load = new SteadyLoad(client, 'full');
      await load.begin();
      await load.goOn(1_000);
      await disk.fill();
      await client.admin().createTopic({ name: 'probe' });
      await using producer = client.producer({ deliveryTimeoutMs: 1_000 });
      await until('the brokers refuse records', () =>
        producer.send({ topic: 'probe', value: 'x' }).then(
          () => false,
          (error) => error.message.includes('log.disk.free.min.bytes'),
        ),
      );
      await client.admin().deleteTopic('probe');
      disk.free();
      await load.goOn(1_000);
      await load.end();
      deepStrictEqual(await load.differences(), NOTHING);
    },
    'a topic with durability=replicated loses what was not fsynced, and goes on': async ({
      client,
      cutPower,
    }) => {
      const load = new SteadyLoad(client, 'replicated');
      await load.begin({ durability: 'replicated' });
      await load.goOn(1_000);
      await load.end();
      deepStrictEqual(await load.differences(), NOTHING);
      await cutPower();
      const { lost, doubled } = await load.differences();
      notStrictEqual(lost, 0);
      deepStrictEqual(doubled, 0);
      await using producer = client.producer({ value: 'string' });
      await producer.send({ topic: 'replicated', value: 'later' });
    },
  },
};
