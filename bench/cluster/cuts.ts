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

/** The longest that a producer waits for an answer while a backup takes its cut. */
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
  }));
  for (let round = 0; round < rounds; round++) {
    for (const { kind, waits } of results) {
      const child = fork(new URL('./cut-command.ts', import.meta.url), [
        nodes.address(1),
        kind,
        `${round}`,
      ]);
      const ended = once(child, 'exit').then(([code]) => {
        if (code) throw new Error(`the cut ended with ${code}`);
      });
      await Promise.race([once(child, 'message'), ended]);
      child.send('go');
      waits.push(await longestWait(ended.then(() => sleep(AFTER_MS))));
    }
  }
  console.log(
    `the longest wait of a producer at ${PARTITIONS} partitions, in ${rounds} rounds (aim: 50 ms)`,
  );
  for (const { name, waits } of results) {
    waits.sort((a, b) => a - b);
    console.log(
      `${name}: median ${waits[rounds >> 1]!.toFixed(0)} ms, most ${waits.at(-1)!.toFixed(0)} ms`,
    );
  }
  return 0;
}
