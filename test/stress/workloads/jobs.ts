import { json } from '../../../src/client/main.ts';
import { until } from '../../support/cluster-processes.ts';
import { DRAIN_MS, repeat, succeeds, type Workload } from './workload.ts';

const [TOPIC, QUEUE, GROUP] = ['jobs', 'workers', 'job-readers'];
const DELAY_MS = 1_000;
const value = json<{ number: number; dueMs: number }>();

/**
 * A queue and a consumer group read numbered jobs from a topic whose retention deletes all the
 * time. Every fourth job is scheduled, and every tenth fails once.
 */
export const jobs: Workload = {
  async prepare(client) {
    const configs = { 'segment.ms': 20_000, 'retention.ms': 300_000 };
    await client.admin().createTopic({ name: TOPIC, partitionCount: 3, configs });
    const backoff = { firstMs: 100, maxMs: 1_000 };
    await client
      .admin()
      .createQueue(QUEUE, { topics: [TOPIC], order: 'key', attempts: 50, backoff });
  },

  async run({ client, signal }) {
    await using producer = client.producer({ key: 'string', value });
    await using queue = client.queue(QUEUE, { value });
    await using member = client.consumer({ group: GROUP, topics: [TOPIC], value });
    /** By number. A job that comes again has the same offset, unless it is stored twice. */
    const offsets: number[] = [];
    const [unhandled, unread] = [new Set<number>(), new Set<number>()];
    let [acknowledged, twice, early] = [0, 0, 0];
    const readers = Promise.all([
      queue.run((job) => {
        const { number } = job.value!;
        if (number % 10 === 0 && job.attempt === 1) throw new Error('on purpose');
        unhandled.delete(number);
      }),
      member.run((record) => {
        const { number, dueMs } = record.value!;
        if (![-1, record.offset].includes(offsets[number]!)) twice++;
        if (record.timestampMs < dueMs) early++;
        offsets[number] = record.offset;
        unread.delete(number);
      }),
    ]);
    const sending = repeat(signal, 20, async (number) => {
      const record = { topic: TOPIC, key: `${number % 100}` };
      offsets[number] = -1;
      for (const open of [unhandled, unread]) open.add(number);
      const call =
        number % 4 === 0
          ? producer.schedule({
              ...record,
              value: { number, dueMs: Date.now() + DELAY_MS },
              delayMs: DELAY_MS,
            })
          : producer.send({ ...record, value: { number, dueMs: 0 } });
      if (await succeeds(call)) acknowledged++;
      else for (const open of [unhandled, unread]) open.delete(number);
    });
    await Promise.race([sending, readers]);
    await until('all jobs are done', () => unhandled.size + unread.size === 0, DRAIN_MS).catch(
      () => {},
    );
    return {
      text: `${acknowledged} acknowledged; ${unhandled.size} not handled by the queue, ${unread.size} not read by the group, ${twice} stored twice, ${early} early`,
      isRight: unhandled.size + unread.size + twice + early === 0 && acknowledged > 0,
    };
  },
};
