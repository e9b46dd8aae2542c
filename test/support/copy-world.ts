import { planCopy, StoreCopy } from '../../src/tools/operations/stores/copy-store.ts';
import type { ClientWorld } from './client-world.ts';
import { queueWorld } from './queue-world.ts';

/** Brokers on virtual time with the event store `a`, which the queue `q` reads. */
export async function copyWorld(spec = {}, options = {}) {
  const world = await queueWorld({}, options);
  const { admin, run } = world;
  const declare = (topic: string, more = {}) =>
    run(admin.createQueue('q', { topics: [topic], ...spec, ...more }));
  await run(admin.createEventStore('a', { partitionCount: 2 }));
  await declare('a');
  return { ...world, declare, ...storeActions(world) };
}

export function storeActions({ client, run }: ClientWorld) {
  const copyWarnings: string[] = [];
  const warn = (text: string) => void copyWarnings.push(text);
  return {
    copyWarnings,
    /** The first letter of each event is its key. */
    async append(store: string, ...events: string[]) {
      for (const event of events)
        await run(
          client
            .eventStore(store, { value: 'json' })
            .append(event[0], [event], { expected: 'any' }),
        );
    },
    async copy(from: string, name: string, keepsOpen = false) {
      const deps = { client, signal: new AbortController().signal, warn };
      const plan = await run(planCopy(deps, from, { name, partitionCount: 3 }));
      await run(new StoreCopy(deps, plan).run({ keepsOpen }));
    },
    purge: (name: string) => run(client.admin().deleteTopic(name, { purge: true })),
  };
}
