import { type StateLoad, TOPIC } from './state-load.ts';

const AT_A_TIME = 5;

/** Creates queues on one topic until the cluster refuses. */
export const emptyQueues: StateLoad = async ({ client, scaled }) => {
  const admin = client.admin();
  const wanted = scaled(10_000);
  let count = 0;
  try {
    for (; count < wanted; count += AT_A_TIME) {
      const names = Array.from({ length: AT_A_TIME }, (_, n) => `q${count + n}`);
      await Promise.all(names.map((name) => admin.createQueue(name, { topics: [TOPIC] })));
    }
  } catch (error) {
    if (!/memory|at most \d+ queues/.test(`${error}`)) throw error;
  }
  return async () => {
    await client.producer().send({ topic: TOPIC, value: null });
    for (const name of ['q0', `q${count - 1}`]) {
      await using queue = client.queue(name);
      await new Promise((resolve, reject) => queue.run(resolve).catch(reject));
    }
    return `${count} of ${wanted} queues were created; the first and the last have run a job`;
  };
};
