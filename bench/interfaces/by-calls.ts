import { randomUUID } from 'node:crypto';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { credentials, makeClientConstructor, type ServiceDefinition } from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';
import type { Item } from './inputs.ts';
import {
  DAY_MS,
  demand,
  EVENTS_OF_A_KEY,
  inCalls,
  inNewQueue,
  manyAtATime,
  oneAtATime,
  type Pass,
  type Scene,
  type Works,
} from './work.ts';

const SERVICE = 'varve.records.v1.RecordService';
const LARGEST_LIMIT = 10_000;

interface Response {
  readonly records: readonly unknown[];
  readonly jobs: readonly unknown[];
  readonly cursor: string;
}

/** Makes the calls for any language, with keys and values in the form of its protocol. */
interface Caller {
  call(method: string, request: object): Promise<Response>;
  key(key: string): unknown;
  value(item: Item): unknown;
}

function grpcCaller({ calls }: Scene): Caller {
  const file = new URL('../../proto/varve/records/v1/records.proto', import.meta.url);
  const service = loadSync(fileURLToPath(file), { longs: Number, defaults: true })[SERVICE];
  const Stub = makeClientConstructor(service as ServiceDefinition, SERVICE);
  const stub = new Stub(calls, credentials.createInsecure());
  return {
    call: (method, request) => promisify(stub[method]!).call(stub, request),
    key: (key) => Buffer.from(key),
    value: ({ value }) => value,
  };
}

const httpCaller = ({ httpApi }: Scene): Caller => ({
  async call(method, request) {
    const response = await fetch(`${httpApi}/${SERVICE}/${method}?format=json`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(request),
    });
    if (!response.ok) throw new Error(`${method} failed: ${await response.text()}`);
    return (await response.json()) as Response;
  },
  key: (key) => key,
  value: ({ json }) => json,
});

/** The works of one caller on one topic. */
class Calls {
  readonly #scene: Scene;
  readonly #caller: Caller;

  constructor(scene: Scene) {
    this.#scene = scene;
    this.#caller = scene.through === 'varve-http' ? httpCaller(scene) : grpcCaller(scene);
  }

  send(items: readonly Item[], fields: object = {}): Promise<unknown> {
    const { call, key, value } = this.#caller;
    const records = items.map((item) => ({ key: key(item.key), value: value(item), ...fields }));
    return call('Send', { topic: this.#scene.topic, records });
  }

  append(name: string, item: Item, fields: object = {}): Promise<unknown> {
    const { call, key, value } = this.#caller;
    const { topic } = this.#scene;
    return call('Append', { topic, key: key(name), values: [value(item)], ...fields });
  }

  async readKey(name: string, expected: number): Promise<void> {
    const { call, key } = this.#caller;
    const { records } = await call('Read', { topic: this.#scene.topic, key: key(name) });
    demand('records', records.length, expected);
  }

  async read(limit?: number): Promise<number> {
    await this.#drain('Read', { topic: this.#scene.topic, limit });
    return this.#scene.items.length;
  }

  async consume(group: string, limit?: number): Promise<number> {
    await this.#drainAndLeave('Consume', { group, topics: [this.#scene.topic], limit });
    return this.#scene.items.length;
  }

  take(queue: string): Promise<number> {
    return inNewQueue(this.#scene, queue, () =>
      this.#drainAndLeave('Take', { queue, limit: 1_000 }),
    );
  }

  async #drainAndLeave(method: string, request: object): Promise<void> {
    const cursor = await this.#drain(method, request);
    await this.#caller.call(method, { ...request, cursor, leave: true });
  }

  /** Resolves to the last cursor. */
  async #drain(method: string, request: object): Promise<string> {
    let cursor = '';
    for (let count = 0; count < this.#scene.items.length;) {
      const response = await this.#caller.call(method, { ...request, cursor });
      count += (response.jobs ?? response.records).length;
      cursor = response.cursor;
    }
    return cursor;
  }
}

const work =
  (pass: (calls: Calls, items: readonly Item[], name: string) => Promise<number>) =>
  (scene: Scene): Pass => {
    const calls = new Calls(scene);
    return (name) => pass(calls, scene.items, name);
  };

/** Plain gRPC and HTTP. */
export const byCalls: Works<'varve-grpc'> = {
  send: work((calls, items) => inCalls(items, (some) => calls.send(some))),
  'send-each': work((calls, items) => manyAtATime(items, (item) => calls.send([item]))),
  'send-one': work((calls, items) => oneAtATime(items, (item) => calls.send([item]))),
  schedule: work((calls, items) =>
    inCalls(items.slice(0, 50_000), (some) => calls.send(some, { delayMs: DAY_MS })),
  ),
  read: work((calls) => calls.read()),
  'read-most': work((calls) => calls.read(LARGEST_LIMIT)),
  consume: work((calls, _, group) => calls.consume(group)),
  'consume-most': work((calls, _, group) => calls.consume(group, LARGEST_LIMIT)),
  take: work((calls, _, queue) => calls.take(queue)),
  append: work((calls, items, name) =>
    manyAtATime(items, (item) =>
      calls.append(`${name}-${item.key}`, item, { expectedVersion: -1, id: randomUUID() }),
    ),
  ),
  load: work((calls, items) =>
    manyAtATime(items, ({ key }) => calls.readKey(key, EVENTS_OF_A_KEY)),
  ),
  put: work((calls, items) => manyAtATime(items, (item) => calls.append(item.key, item))),
  get: work((calls, items) => manyAtATime(items, ({ key }) => calls.readKey(key, 1))),
};
