import { producerId } from '../../../src/base/model/ids.ts';
import { RETRY_MS } from '../../../src/core/log/derived/producers/producer-table.ts';
import { sleep } from '../../load/clock.ts';
import { appendToAll, batchOfOne } from './raw-batches.ts';
import { PARTITIONS, type Scene, type StateLoad, TOPIC } from './state-load.ts';

/** Above the ids that the cluster hands out. */
const FIRST_ID = 1e9;
const AT_A_TIME = 200;
const ATTEMPTS = 60;
/** A node with less memory than before also parks most of its producers. */
const SMALL_START_MS = 180_000;

/**
 * Each producer writes one record to each partition. In the end two nodes restart with them, one of
 * them with 512 MiB, whatever it had.
 */
export const shortProducers: StateLoad = async (scene) => {
  const send = (from: number, count: number, baseSequence = 0): Promise<number[]> => {
    const ids = Array.from({ length: count }, (_, at) => producerId(FIRST_ID + from + at));
    return appendToAll(
      scene,
      ids.map((id) => batchOfOne(Date.now(), { id, epoch: 0, baseSequence })),
    );
  };
  const offered = scene.scaled(140_000);
  let [entries, sequence] = [AT_A_TIME * PARTITIONS, 0];
  const sendOld = async (): Promise<string> => {
    const offsets = await send(-1, 1, sequence);
    if (offsets.includes(-1)) throw new Error('an existing producer is refused');
    return offsets.sort().join();
  };
  const beganMs = performance.now();
  const first = (await send(0, AT_A_TIME)).sort().join();
  for (let from = AT_A_TIME; from < offered; from += AT_A_TIME) {
    if (from % (20 * AT_A_TIME) === 0) await sendOld().then(() => sequence++);
    entries += AT_A_TIME * (await send(from, AT_A_TIME)).filter((offset) => offset >= 0).length;
  }
  const stored = await sendOld();
  return async () => {
    scene.limits.set(3, 512);
    const startMs = performance.now();
    await scene.nodes.start(3, SMALL_START_MS);
    console.log(`  node 3 started in ${Math.round((performance.now() - startMs) / 1000)} s`);
    await leadAgain(scene);
    await scene.nodes.end(2, 'SIGTERM');
    await scene.nodes.start(2);
    if ((await settled(() => send(-1, 1, sequence))) !== stored)
      throw new Error('the repeat of the newest producer was not recognised');
    const mayRepeat = performance.now() - beganMs < RETRY_MS - 60_000;
    if (mayRepeat && (await settled(() => send(0, AT_A_TIME))) !== first)
      throw new Error('the repeats of the oldest producers were not recognised');
    return `${Math.round(entries / PARTITIONS)} of ${offered} producers were taken; after two restarts the repeats of the newest${mayRepeat ? ' and the oldest' : ''} are recognised`;
  };
};

/** Waits until node 3 leads some partitions. */
async function leadAgain({ client }: Scene): Promise<void> {
  const admin = client.admin();
  for (let attempt = 0; attempt < ATTEMPTS; attempt++, await sleep(1_000)) {
    const { partitions } = await admin.describeTopic(TOPIC);
    if (partitions.filter(({ leaderId }) => leaderId === 3).length >= PARTITIONS / 4) return;
    await admin.electLeaders(partitions.map((_, partition) => ({ topic: TOPIC, partition })));
  }
  throw new Error('node 3 does not lead again');
}

/** Repeats while a partition refuses for its memory, as one does while it looks a producer up. */
async function settled(send: () => Promise<number[]>): Promise<string> {
  for (let attempt = 0; attempt < ATTEMPTS; attempt++, await sleep(200)) {
    const offsets = await send();
    if (!offsets.includes(-1)) return offsets.sort().join();
  }
  throw new Error('an existing producer is refused');
}
