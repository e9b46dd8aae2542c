import { pathToFileURL } from 'node:url';
import type { EntityOptions } from '../../src/client/main.ts';
import {
  LISTED_EVENTS,
  padded,
  RECORDS_OF_A_KEY,
  sender,
  TABLE_KEYS,
  withHeaders,
} from './topics.ts';
import {
  DAY_MS,
  demand,
  EVENTS_OF_A_KEY,
  inCalls,
  inNewQueue,
  keyedLine,
  manyAtATime,
  oneAtATime,
  type Pass,
  runProgram,
  type Scene,
  type Works,
  writeLines,
} from './work.ts';

/** The list keeps its length, so that all passes cost the same. */
const LIST: EntityOptions<{ next: number; list: unknown[] }, unknown> = {
  initial: { next: 0, list: [] },
  apply(state, event) {
    state.list[state.next++ % LISTED_EVENTS] = event;
  },
};

export const byClient: Works<'varve'> = {
  send: (scene) => sendAll(scene, scene.items),
  'send-lines'(scene) {
    const { clientFile, grpc, topic, items } = scene;
    const source = `
      import { readFileSync } from 'node:fs';
      import { connect } from ${JSON.stringify(pathToFileURL(clientFile))};
      const client = await connect({ brokers: ['${grpc}'] });
      const producer = client.producer({ key: 'string', value: 'string' });
      const file = ${JSON.stringify(writeLines(scene, items.map(keyedLine)))};
      const records = readFileSync(file, 'utf8').trimEnd().split('\\n').map((line) => {
        const at = line.indexOf('|');
        return { topic: '${topic}', key: line.slice(0, at), value: line.slice(at + 1) };
      });
      for (let at = 0; at < records.length; at += 2000)
        await producer.sendBatch(records.slice(at, at + 2000));
      await client.close();`;
    return () => runProgram(source).then(() => items.length);
  },
  'send-headers': (scene) => sendAll(scene, withHeaders(scene.items)),
  'send-padded': (scene) => sendAll(scene, padded(scene.items)),
  'send-each': (scene) => sendSingly(scene, manyAtATime),
  'send-one': (scene) => sendSingly(scene, oneAtATime),
  transaction({ client, topic, items }) {
    const producer = client.producer({ key: 'string', transactionalId: topic });
    return () =>
      oneAtATime(items, ({ key, value }) =>
        producer.transaction((tx) => tx.send({ topic, key, value })),
      );
  },
  schedule({ client, topic, items }) {
    const producer = client.producer({ key: 'string' });
    return () =>
      inCalls(items.slice(0, 50_000), (some) =>
        Promise.all(
          some.map(({ key, value }) => producer.schedule({ topic, key, value, delayMs: DAY_MS })),
        ),
      );
  },
  read: (scene) => readAll(scene, scene.items.length),
  'read-headers': (scene) => readAll(scene, scene.items.length),
  'read-padded': (scene) => readAll(scene, scene.items.length),
  scan: (scene) => readAll(scene, TABLE_KEYS),
  consume:
    ({ client, topic, items }) =>
    async (group) => {
      await using consumer = client.consumer({ group, topics: [topic] });
      let count = 0;
      for await (const _record of consumer) if (++count === items.length) consumer.stop();
      return count;
    },
  take: (scene) => (name) =>
    inNewQueue(scene, name, async () => {
      await using queue = scene.client.queue(name);
      let left = scene.items.length;
      await queue.run(() => {
        if (--left === 0) queue.stop();
      });
    }),
  append({ client, topic, items }) {
    const store = client.eventStore(topic);
    return (name) =>
      manyAtATime(items, ({ key, value }) =>
        store.append(`${name}-${key}`, [value], { expected: 'none' }),
      );
  },
  load({ client, topic, items }) {
    const store = client.eventStore(topic);
    return () =>
      manyAtATime(items, async ({ key }) => {
        demand('events', (await Array.fromAsync(store.read(key))).length, EVENTS_OF_A_KEY);
      });
  },
  handle: (scene) =>
    handleCommands(scene, { initial: { count: 0 }, apply: (state) => void state.count++ }),
  'handle-list': (scene) => handleCommands(scene, LIST),
  'handle-list-uncopied': (scene) => handleCommands(scene, { ...LIST, copyState: false }),
  put({ client, topic, items }) {
    const table = client.table(topic);
    return () => manyAtATime(items, ({ key, value }) => table.put(key, value));
  },
  get({ client, topic, items }) {
    const table = client.table(topic);
    return () =>
      manyAtATime(items, async ({ key, value }) => {
        demand('bytes', (await table.get(key)).value?.length ?? 0, value.length);
      });
  },
  view:
    ({ client, topic }) =>
    async () => {
      await using view = await client.table(topic).view();
      demand('keys', view.size, TABLE_KEYS);
      return view.size;
    },
  find:
    ({ client, topic, items }) =>
    () =>
      oneAtATime(items, async ({ key }) => {
        demand('records', (await client.findByKey(topic, key)).length, RECORDS_OF_A_KEY);
      }),
  start:
    ({ clientFile, grpc, topic, items }) =>
    () =>
      runProgram(`
        import { connect } from ${JSON.stringify(pathToFileURL(clientFile))};
        const client = await connect({ brokers: ['${grpc}'] });
        await client.producer().send({ topic: '${topic}', value: ${JSON.stringify(`${items[0]!.value}`)} });
        process.exit();`),
};

function sendAll(scene: Scene, items: Scene['items']): Pass {
  const send = sender(scene);
  return () => send(items);
}

function sendSingly({ client, topic, items }: Scene, each: typeof oneAtATime): Pass {
  const producer = client.producer({ key: 'string' });
  return () => each(items, ({ key, value }) => producer.send({ topic, key, value }));
}

const readAll =
  ({ client, topic }: Scene, expected: number): Pass =>
  async () => {
    let count = 0;
    await using reader = client.consumer({ topics: [topic], from: 'earliest', until: 'end' });
    for await (const _record of reader) count++;
    demand('records', count, expected);
    return count;
  };

function handleCommands<State>(
  { client, topic, items }: Scene,
  options: EntityOptions<State, unknown>,
): Pass {
  const entity = client.eventStore(topic, { value: 'json' }).entity(options);
  return () => oneAtATime(items, ({ json }) => entity.handle(items[0]!.key, () => [json]));
}
