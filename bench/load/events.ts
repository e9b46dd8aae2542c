import { randomInt } from 'node:crypto';
import { type Client, connect } from '../../src/client/main.ts';
import { EVENTS_OF_A_KEY, type EventResult } from '../event-scenarios.ts';
import { closedLoop } from './closed-loop.ts';
import type { LoadJob } from './job.ts';
import { keyName } from './keys.ts';
import { type Streams, writeStreams } from './stream-writers.ts';
import { ensureTopic, TOPIC } from './topic.ts';
import { ValuePool } from './value-pool.ts';

/** Does not use an entity, whose cache would spare it the loads. */
function streamsOf(client: Client): Streams {
  const store = client.eventStore(TOPIC);
  return {
    async append(stream, event, expected) {
      return (await store.append(stream, [event], { expected: expected ?? 'none' })).version;
    },
    async load(stream) {
      const events: Uint8Array[] = [];
      let version: number | undefined;
      for await (const { value, offset } of store.read(stream)) {
        events.push(value!);
        version = offset;
      }
      return { events, version };
    },
  };
}

export async function writeEvents(job: LoadJob): Promise<EventResult> {
  await using client = await connect({ brokers: [job.server] });
  await ensureTopic(client, job);
  return await writeStreams(streamsOf(client), job);
}

export async function loadEvents(job: LoadJob): Promise<EventResult> {
  await using client = await connect({ brokers: [job.server] });
  const streams = streamsOf(client);
  return await closedLoop(job, () => async () => {
    const key = keyName(randomInt(job.keys!));
    const { events } = await streams.load(key);
    if (events.length !== EVENTS_OF_A_KEY)
      throw new Error(`key ${key} has ${EVENTS_OF_A_KEY} events, but a load gave ${events.length}`);
  });
}

export async function send(job: LoadJob): Promise<EventResult> {
  await using client = await connect({ brokers: [job.server] });
  await ensureTopic(client, job);
  const producer = client.producer({ key: 'string', lingerMs: 0 });
  const values = new ValuePool(job.recordBytes, 65_536);
  return await closedLoop(
    job,
    (writer) => () => producer.send({ topic: TOPIC, key: keyName(writer), value: values.next() }),
  );
}
