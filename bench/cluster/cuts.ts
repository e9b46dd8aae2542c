import { fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '../../src/client/main.ts';
import type { ClusterNodes } from './nodes.ts';

const TOPIC = 'wide';
const PARTITIONS = 1_000;
/** Longer than a hold that nobody releases. */
const AFTER_MS = 300;
const KINDS = {
  none: 'no cut',
  plain: 'a cut',
  slow: 'a cut whose calls take 500 ms longer',
  killed: 'a cut whose command is killed',
};

/** How long a cut holds the high watermarks, and the longest that a producer waits meanwhile. */
export async function runCuts(nodes: ClusterNodes, rounds: number): Promise<number> {
  await using client = await connect({ brokers: nodes.ids.map((id) => nodes.address(id)) });
  const admin = client.admin();
  await admin.createTopic({ name: TOPIC, partitionCount: PARTITIONS, replicationFactor: 3 });
  const producer = client.producer();
  const send = (partition: number) => producer.send({ topic: TOPIC, partition, value: 'x' });
  await Promise.all(Array.from({ length: PARTITIONS }, (_, partition) => send(partition)));
  const { partitions } = await admin.describeTopic(TOPIC);
  const probed = nodes.ids.map((id) => partitions.findIndex(({ leaderId }) => leaderId === id));

  const longestWait = async (until: Promise<unknown>): Promise<number> => {
    let [longestMs, isOver] = [0, false];
    const probes = probed.map(async (partition) => {
      while (!isOver) {
        const fromMs = performance.now();
        await send(partition);
        longestMs = Math.max(longestMs, performance.now() - fromMs);
        await sleep(2);
      }
    });
    await until.finally(() => {
      isOver = true;
    });
    await Promise.all(probes);
    return longestMs;
  };

  await longestWait(sleep(5_000));
  const results = Object.entries(KINDS).map(([kind, name]) => ({
    kind,
    name,
    waits: [] as number[],
    holds: [] as number[],
  }));
  for (let round = 0; round < rounds; round++) {
    for (const { kind, waits, holds } of results) {
      const child = fork(new URL('./cut-command.ts', import.meta.url), [
        nodes.address(1),
        kind,
        `${round}`,
      ]);
      const ended = once(child, 'exit').then(([code]) => {
        if (code) throw new Error(`the cut ended with ${code}`);
      });
      await Promise.race([once(child, 'message'), ended]);
      const before = await lastHolds(nodes);
      child.send('go');
      waits.push(await longestWait(ended.then(() => sleep(AFTER_MS))));
      holds.push(...(await lastHolds(nodes)).filter((ms, at) => ms !== before[at]));
    }
  }
  console.log(`${rounds} rounds at ${PARTITIONS} partitions (aim: a hold of at most 50 ms)`);
  for (const { name, waits, holds } of results)
    console.log(`${name}: hold ${spread(holds)}; slowest answer ${spread(waits)}`);
  return 0;
}

const lastHolds = (nodes: ClusterNodes): Promise<number[]> =>
  Promise.all(
    nodes.ids.map(async (id) => {
      const text = await (await fetch(`http://${nodes.httpAddress(id)}/metrics`)).text();
      return 1000 * Number(/^varve_backup_last_hold_seconds\S* (\S+)/m.exec(text)![1]);
    }),
  );

function spread(times: readonly number[]): string {
  if (times.length === 0) return 'none';
  const sorted = times.toSorted((a, b) => a - b).map(Math.round);
  return `median ${sorted[sorted.length >> 1]} ms, most ${sorted.at(-1)} ms`;
}
