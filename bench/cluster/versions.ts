import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Client, connect as connectToCluster } from '../../src/client/main.ts';
import { startDelayProxy } from '../run/delay-proxy.ts';
import { median } from '../system.ts';
import { ClusterNodes, ENTRY } from './nodes.ts';
import { buildRevision } from './pauses.ts';
import { loopback } from './wires.ts';

const PORTS = { grpc: 9095, peer: 9093 };

export type Figures = Record<string, number>;

export interface Measure {
  readonly nodes: number;
  readonly settings?: readonly string[];
  /** The connections that pass a delaying proxy. */
  readonly far?: { readonly link: keyof typeof PORTS; readonly roundTripMs: number };
  /** The client is that of the nodes' version. */
  run(
    client: Client,
    nodes: ClusterNodes,
    isThisTree: boolean,
    connect: typeof connectToCluster,
  ): Promise<Figures>;
}

/** Runs each measure on new nodes of this tree and of a revision in turn, and prints the medians. */
export async function compareVersions(
  folder: string,
  measures: readonly (readonly [title: string, Measure])[],
  rounds: number,
  revision: string | undefined,
): Promise<number> {
  const entries = revision === undefined ? [ENTRY] : [ENTRY, buildRevision(folder, revision)];
  for (const [title, measure] of measures) {
    const results = entries.map((): Figures[] => []);
    for (let round = 0; round < rounds; round++)
      for (const [at, entry] of entries.entries())
        results[at]!.push(await onCluster(folder, entry, measure));
    console.log(`${title}, medians of ${rounds}`);
    for (const name of Object.keys(results[0]![0]!)) {
      const [now = 0, before] = results.map((all) => median(all.map((each) => each[name]!)));
      const ratio = before
        ? `, ${(now / before).toFixed(2)} of ${revision} (${before.toFixed(1)})`
        : '';
      console.log(`  ${name}: ${now.toFixed(1)}${ratio}`);
    }
  }
  return 0;
}

async function onCluster(parent: string, entry: string, measure: Measure): Promise<Figures> {
  const { link = 'grpc', roundTripMs = 0 } = measure.far ?? {};
  await using cleanup = new AsyncDisposableStack();
  const folder = mkdtempSync(join(parent, 'distance-'));
  cleanup.defer(() => rmSync(folder, { recursive: true }));
  const ids = [1, 2, 3].slice(0, measure.nodes);
  const port = PORTS[link] + (roundTripMs > 0 ? 100 : 0);
  const routes = ids
    .map(loopback.host)
    .map((host) => ({ from: { host, port }, to: { host, port: PORTS[link] }, roundTripMs }));
  if (roundTripMs > 0) cleanup.use(await startDelayProxy(routes));
  const nodes = new ClusterNodes(folder, ids, loopback, {
    program: [entry],
    settings: [`${link}.advertised.listener=HOST:${port}`, ...(measure.settings ?? [])],
    ...(link === 'peer' && { voterPort: port }),
  });
  cleanup.defer(() => nodes.close());
  await Promise.all(ids.map((id) => nodes.start(id)));
  const { connect } = await import(new URL('../client/main.js', pathToFileURL(entry)).href);
  const address = link === 'grpc' ? `${loopback.host(1)}:${port}` : nodes.address(1);
  const client = cleanup.use(await connect({ brokers: [address] }));
  return await measure.run(client, nodes, entry === ENTRY, connect);
}
