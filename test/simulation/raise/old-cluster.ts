import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { Level } from 'level';
import { archiveOf } from '../../integration/directory-content.ts';
import { TemporaryFolder } from '../../support/processes.ts';
import { DATA_DIR, ServerCluster } from '../../support/server-cluster.ts';

export const IDS = [1, 2, 3];

/** The stopped cluster of a fixture: for each node, its folders, files and stores, parents first. */
export async function readOldCluster(name: string) {
  using folder = new TemporaryFolder();
  execFileSync('tar', ['-xzf', archiveOf(name), '-C', folder.path]);
  const read = async (real: string, path: string) => {
    if (statSync(real).isFile()) return [{ path, bytes: readFileSync(real) }];
    const names = readdirSync(real).sort();
    if (!names.includes('CURRENT')) {
      const inside = await Promise.all(
        names.map((one) => read(`${real}/${one}`, `${path}/${one}`)),
      );
      return [{ path }, ...inside.flat()];
    }
    await using store = new Level(real, { keyEncoding: 'view', valueEncoding: 'view' });
    return [{ path, entries: await store.iterator().all() }];
  };
  const nodes = await Promise.all(
    IDS.map((id) => read(`${folder.path}/cluster/node-${id}`, DATA_DIR)),
  );
  return { nodes, madeMs: statSync(`${folder.path}/fixture.json`).mtimeMs };
}

/** Machines with that data safe on their disks, a minute after it was made. No node runs yet. */
export async function machinesWith({ nodes, madeMs }, seed: number): Promise<ServerCluster> {
  const cluster = new ServerCluster(seed, IDS);
  const machines = IDS.map((id) => cluster.add(id).machine);
  for (const { clock } of [cluster.clients, ...machines])
    clock.jumpWall(madeMs + 60_000 - clock.wallMs());
  await cluster.run(Promise.all(machines.map(({ env }, at) => store(env, nodes[at]))));
  for (const id of IDS) cluster.crash(id, 'power');
  return cluster;
}

async function store({ files, stores }, items): Promise<void> {
  for (const { path, bytes, entries } of items) {
    if (bytes !== undefined) {
      const file = await files.open(path, 'create');
      await file.write(0, [bytes]);
      await file.sync();
      await file.close();
    } else if (entries !== undefined) {
      const opened = await stores.open(path);
      const puts = entries.map(([key, value]) => ({ type: 'put', key, value }));
      await opened.batch(puts, { sync: true });
      await opened.close();
    } else {
      await files.makeDirectory(path);
    }
    await files.syncDirectory(path.slice(0, path.lastIndexOf('/')) || '/');
  }
}
