import { headerText } from '../../src/client/consumer/record-headers.ts';
import { anotherClient, brokerWorld, type ClusterOptions } from './client-world.ts';
import { type LogLine, recordingLogger } from './recording-logger.ts';

export const upTo = (count: number): number[] => Array.from({ length: count }, (_, n) => n);

/** Brokers on virtual time with the topic `t`, and the queue `q` on it. */
export async function queueWorld(
  spec = {},
  options: ClusterOptions & { partitions?: number } = {},
) {
  const world = await brokerWorld(options);
  const { run, cluster, env } = world;
  const lines: LogLine[] = [];
  const newClient = () => anotherClient(world, { logger: recordingLogger(lines) });
  const client = await newClient();
  const admin = client.admin();
  await cluster.addTopic('t', options.partitions);
  await run(admin.createQueue('q', { topics: ['t'], ...spec }));
  const producer = client.producer({ key: 'string', value: 'json' });
  return {
    ...world,
    client,
    admin,
    newClient,
    warnings: () => lines.filter(({ level }) => level === 'warn').map(({ message }) => message),
    sleep: (ms: number) => new Promise((resolve) => env.timers.after(ms, resolve)),
    send: (values: unknown[], more = {}) =>
      run(producer.sendBatch(values.map((value) => ({ topic: 't', value, ...more })))),

    /** Starts a worker. `seen` gets each job as `VALUE#ATTEMPT`. */
    work(handler = (_job, _context): unknown => undefined, working = {}, on = client) {
      const queue = on.queue('q', { key: 'string', value: 'json' });
      const seen: string[] = [];
      const ended = queue.run(working, (job, context) => {
        seen.push(`${job.value}#${job.attempt}`);
        return handler(job, context);
      });
      return { queue, seen, ended };
    },

    async counts() {
      const { waiting, running, retrying, dead } = await run(admin.describeQueue('q'));
      return { waiting, running, retrying, dead };
    },

    /** Each as `VALUE after ATTEMPTS: ERROR`. */
    async dead(): Promise<string[]> {
      const topics = ['q.dead-letters'];
      const letters = client.consumer({ topics, from: 'earliest', until: 'end', value: 'string' });
      return (await run(Array.fromAsync(letters))).map((letter) => {
        const told = (name: string) => headerText(letter, `__dlq.errors.${name}`);
        return `${letter.value} after ${told('delivery.count')}: ${told('message')}`;
      });
    },
  };
}

export const IDLE = { waiting: 0, running: 0, retrying: 0, dead: 0 };

export const fail = (): never => {
  throw new Error('boom');
};

export const hang = (): Promise<never> => new Promise(() => {});
