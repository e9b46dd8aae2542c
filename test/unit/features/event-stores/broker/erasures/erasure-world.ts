import { filesWith } from '../../../../../support/files-with.ts';
import { queueWorld } from '../../../../../support/queue-world.ts';

/** The queue `q` reads the event store `s` and the topic `t`. A job dies at its first failure. */
export async function erasureWorld(spec = {}, nodes = 1) {
  const settings = { 'log.cleaner.backoff.ms': '500ms' };
  const world = await queueWorld({}, { nodes, settings });
  const { run, pass, admin, client, cluster } = world;
  await run(admin.createEventStore('s'));
  await run(admin.createQueue('q', { topics: ['s', 't'], attempts: 1, ...spec }));
  await pass(100);
  const store = async () => (await world.newClient()).eventStore('s', { value: 'json' });
  return {
    ...world,
    append: async (key: string, ...events: string[]) =>
      await run((await store()).append(key, events, { expected: 'any' })),
    erase: async (key: string) => await run((await store()).erase(key, { ifFinished: false })),

    /** Makes dead letters of all jobs that wait in a queue, except erase markers. */
    async rejectAll(name = 'q') {
      const queue = client.queue(name);
      void queue.run((job) => (job.value === null ? undefined : job.reject('no')));
      await pass(1_000);
      await run(queue.close());
    },

    /** Lets the time pass that the manual states for erasing. */
    async passDeadline(lagMs = 86_400_000) {
      for (const ms of [lagMs, 11 * 60_000]) {
        for (const { machine } of cluster.servers.nodes.values()) machine.clock.jumpWall(ms);
        await pass(3_000);
      }
    },

    secretFiles: (id = 1) => run(filesWith(cluster.servers.node(id).machine.env.files, 'SECRET')),
    letters: async (queue = 'q') =>
      (await cluster.values(`${queue}.dead-letters`)).map((value) => JSON.parse(`${value}`)).sort(),
  };
}
