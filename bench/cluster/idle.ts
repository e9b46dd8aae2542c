import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { sleep, timedPart } from '../load/clock.ts';
import { ClusterNodes, ENTRY } from './nodes.ts';
import { buildRevision } from './pauses.ts';
import { loopback } from './wires.ts';

/** V8 still compiles and collects for a while after a start. */
const SETTLE_MS = 30_000;
const IDLE_MS = 60_000;

/**
 * Prints the CPU that three empty nodes take. Returns the exit code.
 *
 * @param revision its nodes run at the same time, so that the machine's load affects both alike
 */
export async function runIdle(folder: string, revision: string | undefined): Promise<number> {
  const entries = new Map([['this tree', ENTRY]]);
  if (revision !== undefined) entries.set(revision, buildRevision(folder, revision));
  await using cleanup = new AsyncDisposableStack();
  const clusters = [];
  for (const [name, entry] of entries) {
    const net: number = 23 + clusters.length;
    const own = join(folder, `net-${net}`);
    mkdirSync(own);
    const wires = { ...loopback, host: (id: number) => `127.0.${net}.${id}` };
    const nodes = new ClusterNodes(own, [1, 2, 3], wires, { program: [entry] });
    cleanup.defer(() => nodes.close());
    await Promise.all(nodes.ids.map((id) => nodes.start(id)));
    clusters.push({ name, nodes });
  }
  await sleep(SETTLE_MS);
  const [before, end] = [clusters.map(({ nodes }) => nodes.cpuSeconds()), timedPart()];
  await sleep(IDLE_MS);
  const { seconds } = end();
  for (const [at, { name, nodes }] of clusters.entries()) {
    const percent = (100 * (nodes.cpuSeconds() - before[at]!)) / seconds;
    console.log(`${name}: three idle nodes take ${percent.toFixed(1)} % of a core`);
  }
  return 0;
}
