import { ok, strictEqual } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { NamespaceWires } from '../../../bench/cluster/wires.ts';
import { type Client, json } from '../../../src/client/main.ts';
import { ClusterProcesses } from '../../support/cluster-processes.ts';
import { root } from '../../support/examples.ts';
import type { Suite } from '../check.ts';
import { clusterOn } from '../outages/cut-networks.ts';
import { PipelineRun, WORKER_END } from './pipeline-run.ts';
import { type Flight, TOPICS } from './stages.ts';

interface Prepared extends AsyncDisposable {
  readonly cluster: ClusterProcesses;
  readonly wires: NamespaceWires | undefined;
}

async function prepare(): Promise<Prepared> {
  await using stack = new AsyncDisposableStack();
  const wires = NamespaceWires.isPossible
    ? stack.adopt(new NamespaceWires([1, 2, 3, WORKER_END], 'varve-pipe', '10.77.76'), (made) =>
        made.close(),
      )
    : undefined;
  if (wires === undefined) console.log('pipeline: SKIPPED cut networks, which need root');
  const cluster = stack.use(wires ? clusterOn(wires) : await ClusterProcesses.prepared());
  await cluster.start(1, 2, 3);
  const owned = stack.move();
  return { cluster, wires, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}

function readFlights(): Flight[] {
  const file = `${root}node_modules/vega-datasets/data/flights-200k.json`;
  const rows: Pick<Flight, 'distance'>[] = JSON.parse(readFileSync(file, 'utf8'));
  return rows.map((row, number) => ({ ...row, number, stages: 0 }));
}

async function read(
  client: Client,
  topic: string,
  isolation: 'read_committed' | 'read_uncommitted',
): Promise<Flight[]> {
  const flights: Flight[] = [];
  await using consumer = client.consumer({
    topics: [topic],
    from: 'earliest',
    until: 'end',
    value: json<Flight>(),
    isolation,
  });
  for await (const { records } of consumer.batches())
    for (const { value } of records) flights.push(value!);
  return flights;
}

/** Each flight is there once, and after the earlier ones with its key. */
function checkStage(found: readonly Flight[], flights: readonly Flight[], stages: number): void {
  const last = new Map<number, number>();
  for (const { number, distance, stages: passed } of found) {
    const what = `flight ${number} in ${TOPICS[stages]}`;
    ok(number >= 0, `${TOPICS[stages]} has a record of an aborted transaction`);
    ok(
      distance === flights[number]!.distance && passed === stages,
      `${what} is not as it was sent`,
    );
    ok(number > (last.get(distance) ?? -1), `${what} is repeated, or out of order`);
    last.set(distance, number);
  }
  strictEqual(found.length, flights.length, `${TOPICS[stages]} lacks flights`);
}

export const pipelineSuite: Suite<Prepared> = {
  name: 'pipeline',
  prepare,
  checks: {
    '200,000 flights pass two pipelines exactly once, while processes and brokers are killed, frozen and cut off':
      async ({ cluster, wires }) => {
        const flights = readFlights();
        await using client = await cluster.connect();
        using run = new PipelineRun(cluster, wires, client);
        const startMs = performance.now();
        await run.run(flights);
        const seconds = Math.round((performance.now() - startMs) / 1000);
        const aborted: number[] = [];
        for (const [stages, topic] of TOPICS.entries()) {
          checkStage(await read(client, topic, 'read_committed'), flights, stages);
          aborted.push((await read(client, topic, 'read_uncommitted')).length - flights.length);
        }
        console.log('pipeline:', JSON.stringify({ aborted, seconds }));
        ok(aborted[1]! + aborted[2]! > 0, 'no fault has met a transaction of a pipeline');
      },
  },
};
