import { json } from '../../../src/client/main.ts';
import { repeat, succeeds, type Workload } from './workload.ts';

const [EVENTS, TABLE] = ['counters', 'latest-counts'];
const KEYS = ['a', 'b', 'c', 'd', 'e'];
const value = json<number>();

/**
 * Two writers race to count up the same keys of an event store. A projection checks that each key
 * counts without a gap or a repeat. Each writer also puts its newest count into a table that is
 * compacted all the time.
 */
export const events: Workload = {
  async prepare(client) {
    await client.admin().createEventStore(EVENTS, { partitionCount: 2 });
    await client.admin().createTable(TABLE, { configs: { 'segment.ms': 20_000 } });
  },

  async run({ client, signal }) {
    const table = client.table(TABLE, { value });
    const last = new Map<string, number>();
    await using projection = client.projection(EVENTS, {
      value,
      initial: 0,
      apply(miscounted, record) {
        const key = `${record.key}`;
        const isNext = record.value === (last.get(key) ?? 0) + 1;
        last.set(key, record.value!);
        return miscounted + (isNext ? 0 : 1);
      },
    });
    let [acknowledged, outdated] = [0, 0];
    const write = async (writer: string): Promise<void> => {
      const counters = client
        .eventStore(EVENTS, { value })
        .entity({ initial: 0, apply: (_, count) => count });
      const countUp = (key: string) => counters.handle(key, (count) => [count + 1]);
      await repeat(signal, 50, async (number) => {
        if (await succeeds(countUp(KEYS[number % KEYS.length]!))) acknowledged++;
        if (!(await succeeds(table.put(writer, number)))) return;
        await succeeds(table.get(writer).then((entry) => entry.value === number || outdated++));
      });
      for (const key of KEYS) await projection.reached(await countUp(key));
    };
    await Promise.all(['first', 'second'].map(write));
    const stored = last.values().reduce((sum, count) => sum + count, -2 * KEYS.length);
    return {
      text: `${acknowledged} acknowledged, ${stored} stored; ${projection.state} miscounted, ${outdated} outdated reads of the table`,
      isRight: projection.state + outdated === 0 && stored >= acknowledged && acknowledged > 0,
    };
  },
};
