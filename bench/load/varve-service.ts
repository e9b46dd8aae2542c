import { connect, json } from '../../src/client/main.ts';
import { GROUP, HEADERS, type OrderEvent, type ServiceClient } from './service-events.ts';
import { ensureTopic, TOPIC } from './topic.ts';

const formats = { key: 'string', value: json<OrderEvent>() } as const;

/** Varve's client with its defaults. */
export const client: ServiceClient = {
  async openSender(job) {
    const varve = await connect({ brokers: [job.server], ...(job.ca && { tls: { ca: job.ca } }) });
    await ensureTopic(varve, job);
    const producer = varve.producer(formats);
    return {
      send: (events) =>
        producer.sendBatch(
          events.map((value) => ({ topic: TOPIC, key: value.customer, value, headers: HEADERS })),
        ),
      async uncommitted() {
        const { partitions } = await varve.admin().describeGroup(GROUP);
        // A lag of -1 is unknown, and must not cancel another.
        return partitions.reduce((sum, { lag }) => sum + Math.abs(lag), 0);
      },
    };
  },

  async join(job, _, handle) {
    const varve = await connect({ brokers: [job.server], ...(job.ca && { tls: { ca: job.ca } }) });
    const member = varve.consumer({ group: GROUP, topics: [TOPIC], ...formats });
    void (async () => {
      for await (const { value } of member) handle(value!);
    })();
    return () => member.assignment.length;
  },
};
