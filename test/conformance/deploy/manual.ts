import { deepStrictEqual, ok, strictEqual } from 'node:assert/strict';
import { rmSync } from 'node:fs';
import type { Client } from '../../../src/client/main.ts';
import { ClusterProcesses, LONG_SESSIONS, until } from '../../support/cluster-processes.ts';
import { example, readPage } from '../../support/examples.ts';
import { run } from '../../support/processes.ts';
import { releasedProgram } from '../../support/released-program.ts';
import type { Suite } from '../check.ts';
import { SteadyLoad } from '../outages/steady-load.ts';
import { get, owning, succeeds } from './tools.ts';

const FIRST = [1, 2, 3];

/** A cluster of the last release, with one producer that sends through all checks. */
interface Site extends AsyncDisposable {
  readonly cluster: ClusterProcesses;
  readonly client: Client;
  readonly load: SteadyLoad;
}

async function prepare(folder: string): Promise<Site> {
  await using stack = new AsyncDisposableStack();
  const cluster = stack.use(await ClusterProcesses.prepared(FIRST, ...LONG_SESSIONS));
  const program = releasedProgram(folder);
  for (const node of cluster.nodes.values()) node.program = program;
  await cluster.start(...FIRST);
  const client = stack.use(await cluster.connect());
  const load = new SteadyLoad(client, 'NAME');
  await load.begin();
  return owning(stack, { cluster, client, load });
}

/** Runs a command that the text of the manual must show. */
function enterShown(site: Site, command: string): Promise<void> {
  ok(
    readPage('src/manual/operating/upgrade.md').includes(command),
    `the manual lacks "${command}"`,
  );
  return enter(site, command);
}

async function enter({ cluster }: Site, line: string): Promise<void> {
  const command = line.replace(/#.*/, '').trim();
  const brokers = [...cluster.nodes.values()].map(({ address }) => address).join();
  const { code, stderr } = await run([...command.split(' ').slice(1), '--brokers', brokers]);
  strictEqual(code, 0, `${command}: ${stderr}`);
}

async function start({ cluster, load }: Site, id: number): Promise<void> {
  await cluster.start(id);
  const probe = `http://${cluster.node(id).httpAddress}/readyz/replicas`;
  await until(`node ${id} is in sync`, () => succeeds(get(probe)));
  await load.goOn(100);
}

async function restartEach(site: Site): Promise<void> {
  for (const [id, node] of site.cluster.nodes) {
    strictEqual(await node.stop(), 0);
    node.program = undefined;
    await start(site, id);
  }
}

async function voters({ client }: Site): Promise<number[]> {
  const { members } = await client.admin().describeQuorum();
  return members.flatMap(({ role, nodeId }) => (role === 'voter' ? [nodeId] : [])).sort();
}

/** Follows the manual on one machine. Each check goes on where the last one ended. */
export const manualSuite: Suite<Site> = {
  name: 'operations manual',
  prepare,
  checks: {
    'upgrade from the last release, node by node': async (site) => {
      await restartEach(site);
      await enterShown(site, 'varve cluster upgrade');
    },
    'restart node by node': restartEach,
    'replace a disk': async (site) => {
      await site.cluster.node(3).kill();
      rmSync(site.cluster.dataDir(3), { recursive: true });
      await enter(site, example('src/manual/operating/disasters.md', 'A lost disk'));
      await start(site, 3);
      deepStrictEqual(await voters(site), FIRST);
    },
    'replace a disk without a command': async (site) => {
      await site.cluster.node(2).kill();
      rmSync(site.cluster.dataDir(2), { recursive: true });
      await start(site, 2);
      deepStrictEqual(await voters(site), FIRST);
    },
    'use two new brokers, and give them up again': async (site) => {
      const { cluster, client } = site;
      const admin = client.admin();
      const expectEven = async (ids: readonly number[]) => {
        const steps = example('src/manual/operating/rebalance.md', 'Rebalance by hand');
        for (const line of steps.trim().split('\n')) await enter(site, line);
        const all = (await admin.describeTopics([])).flatMap(({ partitions }) => partitions);
        for (const held of [
          all.flatMap((each) => each.replicaIds),
          all.map((each) => each.leaderId),
        ]) {
          const counts = ids.map((id) => held.filter((each) => each === id).length);
          ok(Math.max(...counts) - Math.min(...counts) <= 1, `the brokers ${ids} have ${counts}`);
        }
      };
      await admin.createTopic({ name: 'wide', partitionCount: 60, replicationFactor: 3 });
      for (const fresh of [7, 8]) {
        await cluster.add(fresh, ...LONG_SESSIONS);
        await start(site, fresh);
      }
      await expectEven([...FIRST, 7, 8]);
      const steps = example('src/manual/operating/move.md', 'Shrink a cluster');
      for (const line of steps.trim().split('\n')) {
        if (line !== '# stop nodes 7 and 8') await enter(site, line);
        else for (const id of [7, 8]) strictEqual(await cluster.node(id).stop(), 0);
      }
      await expectEven(FIRST);
    },
    'move to other machines, one by one': async (site) => {
      const { cluster } = site;
      for (const old of FIRST) {
        const fresh = old + FIRST.length;
        await cluster.add(fresh, ...LONG_SESSIONS);
        await start(site, fresh);
        const steps = example('src/manual/operating/move.md', 'Move to other machines');
        for (const line of steps.trim().split('\n')) {
          const step = line.replace(/\b[14]\b/g, (id) => `${id === '1' ? old : fresh}`);
          if (step === `# stop node ${old}`) strictEqual(await cluster.node(old).stop(), 0);
          else await enter(site, step);
        }
      }
      deepStrictEqual(await voters(site), [4, 5, 6]);
      await enterShown(site, 'varve cluster health');
    },
    'no send has failed meanwhile, and each record is there once': async ({ load }) => {
      await load.goOn(100);
      await load.end();
      deepStrictEqual(await load.differences(), { lost: 0, doubled: 0 });
    },
  },
};
