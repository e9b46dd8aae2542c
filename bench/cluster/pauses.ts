import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type Admin, connect } from '../../src/client/main.ts';
import { checkOut } from '../compare.ts';
import { sleep, timedPart } from '../load/clock.ts';
import { buildPackage } from '../varve.ts';
import { ENTRY } from './nodes.ts';
import { type PauseLoad, pauseLoads, until } from './pause-loads.ts';
import { type LongestPause, ProbedNodes } from './probed-nodes.ts';
import { STEADY_TOPIC, startSteadyProducer } from './steady-producer.ts';

const AIM_MS = 100;
/**
 * Before a load, so that its preparation is over; and after it, for the work that follows in the
 * background.
 */
const CALM_MS = 3_000;

interface Pauses extends LongestPause {
  readonly seconds: number;
  readonly slowestAckMs: number;
  readonly leaderMoves: number;
}

/**
 * Runs loads, each on a new cluster, and prints a table. Returns the exit code.
 *
 * @param names of the loads; none for all
 * @param revision whose nodes are measured; undefined for the built package
 */
export async function runPauses(
  folder: string,
  names: readonly string[],
  revision: string | undefined,
): Promise<number> {
  const unknown = names.find((name) => !Object.hasOwn(pauseLoads, name));
  if (unknown !== undefined) {
    console.error(`there is no load ${unknown}; there are ${Object.keys(pauseLoads).join(', ')}`);
    return 2;
  }
  const entry = revision === undefined ? ENTRY : buildRevision(folder, revision);
  console.log(
    '| load | takes, s | longest pause, ms | without waits for a core, ms | most CPU in a pause, ms | slowest acknowledgement, ms | leader moves |',
  );
  console.log('| --- | --- | --- | --- | --- | --- | --- |');
  let isMet = true;
  for (const name of names.length > 0 ? names : Object.keys(pauseLoads)) {
    const own = join(folder, name);
    mkdirSync(own);
    const { seconds, ...rest } = await measure(pauseLoads[name]!, own, entry);
    rmSync(own, { recursive: true });
    const { longestMs, longestOwnMs, mostCpuMs, slowestAckMs, leaderMoves } = rest;
    const cells = [longestMs, longestOwnMs, mostCpuMs, slowestAckMs, leaderMoves].map((each) =>
      each.toFixed(0),
    );
    console.log(`| ${[name, seconds.toFixed(1), ...cells].join(' | ')} |`);
    isMet &&= longestMs <= AIM_MS && leaderMoves === 0;
  }
  console.log(`aim: no pause above ${AIM_MS} ms, and no leader moves: ${isMet ? 'met' : 'MISSED'}`);
  return 0;
}

export function buildRevision(folder: string, revision: string): string {
  const [tree, built] = [join(folder, 'tree'), join(folder, 'package')];
  mkdirSync(tree);
  checkOut(revision, tree);
  return join(buildPackage(built, tree), 'dist/cli/main.js');
}

async function measure(load: PauseLoad, folder: string, entry: string): Promise<Pauses> {
  const nodes = new ProbedNodes(folder, load.settings, entry);
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => nodes.close());
  await Promise.all(nodes.ids.map((id) => nodes.start(id)));
  const brokers = nodes.ids.map((id) => nodes.address(id));
  const client = cleanup.use(await connect({ brokers }));
  const admin = client.admin();
  await admin.createTopic(STEADY_TOPIC);
  const work = await load.prepare({ nodes, folder, client, cleanup });
  await spreadLeaders(admin, nodes.ids.length);
  await sleep(CALM_MS);
  const stopProducer = await startSteadyProducer(brokers);
  const epochsBefore = await leaderEpochs(admin);

  const end = timedPart();
  await work();
  const { fromUs, seconds } = end();
  await sleep(CALM_MS);
  return {
    seconds,
    ...nodes.longestPauseSince(fromUs),
    slowestAckMs: await stopProducer(),
    leaderMoves: (await leaderEpochs(admin)) - epochsBefore,
  };
}

/** Each node must lead a partition of the steady topic, also if the preparation has fenced it. */
function spreadLeaders(admin: Admin, count: number): Promise<void> {
  return until('in sync', async () => {
    const { partitions } = await admin.describeTopic(STEADY_TOPIC.name);
    const topic = STEADY_TOPIC.name;
    await admin.electLeaders(partitions.map(({ partition }) => ({ topic, partition })));
    return partitions.every(
      ({ leaderId, replicaIds, isrIds }) => leaderId === replicaIds[0] && isrIds.length === count,
    );
  });
}

async function leaderEpochs(admin: Admin): Promise<number> {
  const { partitions } = await admin.describeTopic(STEADY_TOPIC.name);
  return partitions.reduce((sum, { leaderEpoch }) => sum + leaderEpoch, 0);
}
