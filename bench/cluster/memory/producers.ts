import { producerId } from '../../../src/model/ids.ts';
import { appendToAll, batchOfOne } from './raw-batches.ts';
import { PARTITIONS, type StateLoad } from './state-load.ts';

/** Above the ids that the cluster hands out. */
const FIRST_ID = 1e9;
const AT_A_TIME = 200;

/** Each producer writes one record to each partition. In the end two nodes restart with them. */
export const shortProducers: StateLoad = async (scene) => {
  const send = (from: number, count: number, baseSequence = 0): Promise<number[]> => {
    const ids = Array.from({ length: count }, (_, at) => producerId(FIRST_ID + from + at));
    return appendToAll(
      scene,
      ids.map((id) => batchOfOne(Date.now(), { id, epoch: 0, baseSequence })),
    );
  };
  const offered = scene.scaled(140_000);
  let [entries, sequence] = [0, 0];
  const sendOld = async (): Promise<string> => {
    const offsets = await send(-1, 1, sequence);
    if (offsets.includes(-1)) throw new Error('an existing producer is refused');
    return offsets.sort().join();
  };
  for (let from = 0; from < offered; from += AT_A_TIME) {
    if (from % (20 * AT_A_TIME) === 0) await sendOld().then(() => sequence++);
    entries += AT_A_TIME * (await send(from, AT_A_TIME)).filter((offset) => offset >= 0).length;
  }
  const stored = await sendOld();
  return async () => {
    await scene.nodes.start(3);
    await scene.nodes.end(2, 'SIGTERM');
    await scene.nodes.start(2);
    if ((await sendOld()) !== stored) throw new Error('a repeat was not recognised');
    return `${Math.round(entries / PARTITIONS)} of ${offered} producers were taken; after two restarts a repeat is recognised`;
  };
};
