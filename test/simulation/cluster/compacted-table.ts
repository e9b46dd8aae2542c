import { VarveError } from '../../../src/client/errors.ts';
import { answered, connected, type Scene, sleep } from '../actors/scene.ts';
import type { ReplicaCheck } from './compare-replicas.ts';
import { probeOffsets } from './offset-prober.ts';

/** A compacted topic with one partition. */
export const TABLE = 'table';

/** The newest value of each key that is not deleted. */
export type Table = Map<string, string>;

/** Tombstones go sooner than many a replica comes back. */
const configs = {
  'cleanup.policy': 'compact',
  'min.cleanable.dirty.ratio': '0',
  'max.compaction.lag.ms': '300',
  'delete.retention.ms': '500',
  // The clocks of brokers jump back by months.
  'message.timestamp.after.max.ms': '86400000000',
};

/** Sets and deletes keys until the load is over. Returns what every replica must then hold. */
export async function writeTable(scene: Scene): Promise<Table> {
  const random = scene.random.fork(TABLE);
  const client = await connected(scene);
  const topic = { name: TABLE, partitionCount: 1, replicationFactor: 3, configs };
  await answered(scene, (options) => client.admin().createTopic(topic, options)).catch((error) => {
    if (!VarveError.is(error) || error.code !== 'TOPIC_ALREADY_EXISTS') throw error;
  });
  const producer = client.producer({ key: 'string', value: 'string' });
  const table: Table = new Map();
  let end = 0;
  const probing = probeOffsets(scene, TABLE, () => end);
  for (let round = 0; !scene.isOver(); round++) {
    const sends = Array.from({ length: random.between(1, 4) }, (_, n) => {
      // The keys drift, so that no later record hides a wrong state.
      const key = `${Math.floor(round / 3) + random.below(6)}`;
      const value = random.chance(0.3) ? null : `${round}.${n}`;
      apply(table, key, value);
      return producer.send({ topic: TABLE, key, value });
    });
    end = (await Promise.all(sends)).at(-1)!.offset + 1;
    await sleep(scene, random.below(5));
  }
  await Promise.all([probing, client.close()]);
  return table;
}

/** The records of a replica must give each key the value that the table has. */
export const holdsTable =
  (table: Table): ReplicaCheck =>
  (records) => {
    const found: Table = new Map();
    for (const { key, value } of records) apply(found, key, value);
    const keys = new Set([...table.keys(), ...found.keys()]);
    return [...keys].filter((key) => table.get(key) !== found.get(key));
  };

function apply(table: Table, key: string, value: string | null): void {
  if (value === null) table.delete(key);
  else table.set(key, value);
}
