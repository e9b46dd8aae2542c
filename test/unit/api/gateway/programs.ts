import { delay } from '../../../../src/base/env/abortable.ts';
import { type Channel, RpcCode } from '../../../../src/base/rpc/transport.ts';
import { openClient } from '../../../../src/client/client.ts';
import { recordingLogger } from '../../../support/recording-logger.ts';
import { passwordOf } from '../../../support/secured-world.ts';
import { bytes, type gatewayWorld, valuesOf } from './gateway-world.ts';

type World = Awaited<ReturnType<typeof gatewayWorld>>;
type Handler = (value: string, attempt: number) => unknown;

/** One process of an application, written once with the client and once with the gateway's calls. */
export interface Program {
  /** The warnings and errors that it was given. */
  complaints(): string[];
  /** Runs the jobs of the queue `q`. A handler that throws fails its attempt. */
  work(handler: Handler, threads?: number): void;
  /** Reads the topic `t` in the group `g`. */
  consume(handler: Handler): void;
  /** Reads the key `k` of the store `e`, and appends an event. Tells whether that was a duplicate. */
  command(id: string, event: string): Promise<boolean>;
  /** The same for the table `kv`. Without a value it deletes the key. */
  update(id: string, value?: string): Promise<boolean>;
  /** Finishes what runs, and leaves. */
  close(): Promise<unknown>;
  kill(): void;
}

/** Only the gateway has these. */
export interface CallOptions {
  /** The node of the first call. Each further thread begins at the next one. */
  readonly node?: number;
  readonly leaseMs?: number;
  /** The time between two calls with `extend`. By default there are none. */
  readonly extendMs?: number;
}

export async function clientProgram({ cluster, env, run }: World): Promise<Program> {
  const channels: Channel[] = [];
  const lines = [];
  let isKilled = false;
  const connect = (address, options): Channel => {
    channels.push(cluster.servers.transport.connect(address, options));
    if (isKilled) void channels.at(-1).close();
    return channels.at(-1);
  };
  const client = await run(
    openClient(
      { brokers: cluster.addresses, auth: passwordOf('root'), logger: recordingLogger(lines) },
      { env: { ...env }, transport: { connect } },
    ),
  );
  const text = { value: 'string' } as const;
  const note = ({ message }) => lines.push({ level: 'warn', message });
  return {
    complaints: () => lines.filter(({ level }) => level === 'warn').map(({ message }) => message),
    work(handler, concurrency = 1) {
      client
        .queue('q', text)
        .run({ concurrency, onError() {} }, (job) => isKilled || handler(job.value, job.attempt))
        .catch(note);
    },
    consume(handler) {
      client
        .consumer({ group: 'g', topics: ['t'], from: 'earliest', ...text })
        .run(({ value }) => isKilled || handler(value, 0))
        .catch(note);
    },
    async command(id, event) {
      const store = client.eventStore('e', text);
      const expected = (await Array.fromAsync(store.read('k'))).at(-1)?.offset ?? 'none';
      return (await store.append('k', [event], { id, expected })).duplicate;
    },
    async update(id, value) {
      const table = client.table('kv', text);
      const options = { id, expected: (await table.get('k'))?.version ?? 'none' };
      return (await (value ? table.put('k', value, options) : table.delete('k', options)))
        .duplicate;
    },
    close: () => client.close(),
    kill() {
      isKilled = true;
      for (const channel of channels) void channel.close();
    },
  };
}

/** Its calls go round the nodes, as through a load balancer. */
export async function gatewayProgram(
  { begin, cluster, env }: World,
  { node = 1, leaseMs = 600_000, extendMs }: CallOptions = {},
): Promise<Program> {
  const killed = new AbortController();
  const complaints: string[] = [];
  const threads: Promise<unknown>[] = [];
  const note = ({ message }) => complaints.push(message);
  let isClosing = false;

  function newCaller() {
    let calls = node - 1 + threads.length;
    return async (name, fields) => {
      for (; ; await delay(100, env.timers, killed.signal)) {
        const to = (calls++ % cluster.addresses.length) + 1;
        if (cluster.servers.node(to).machine.incarnation.isPaused) continue;
        const late = new AbortController();
        const timer = env.timers.after(3_000, () => late.abort());
        try {
          const signal = AbortSignal.any([killed.signal, late.signal]);
          const response = await begin(name, { ...fields, node: to, signal });
          complaints.push(...(response.warnings ?? []));
          return response;
        } catch (error) {
          if (error.status?.code !== RpcCode.UNAVAILABLE && !late.signal.aborted) throw error;
        } finally {
          timer.cancel();
        }
      }
    };
  }

  async function loop(name: string, handler: Handler): Promise<void> {
    const call = newCaller();
    const extend = async (cursor: string, done: AbortSignal) => {
      for (;;) {
        await delay(extendMs, env.timers, done);
        await call(name, { cursor, extend: true }).catch((error) => done.aborted || note(error));
      }
    };
    let last = { cursor: '', failed: [] };
    while (!isClosing) {
      const response = await call(name, { ...last, leaseMs, waitMs: 2_000 });
      const done = new AbortController();
      last = { cursor: response.cursor, failed: [] };
      if (extendMs) extend(last.cursor, done.signal).catch(() => {});
      for (const [at, value] of valuesOf(response).entries()) {
        const { jobId, attempt } = (response.jobs ?? response.records)[at];
        await Promise.try(handler, value, attempt).catch((error) =>
          last.failed.push({ jobId, error: `${error}` }),
        );
      }
      done.abort();
    }
    await call(name, { ...last, leave: true });
  }

  async function change(topic: string, id: string, value?: string): Promise<boolean> {
    const [call, key] = [newCaller(), bytes('k')];
    const { version: expectedVersion } = await call('read', { topic, key });
    const what = value ? { values: [bytes(value)] } : { delete: true };
    return (await call('append', { topic, key, id, expectedVersion, ...what })).duplicate;
  }

  return {
    complaints: () => complaints,
    work(handler, count = 1) {
      while (threads.length < count) threads.push(loop('take', handler).catch(note));
    },
    consume: (handler) => void threads.push(loop('consume', handler).catch(note)),
    command: (id, event) => change('e', id, event),
    update: (id, value) => change('kv', id, value),
    close() {
      isClosing = true;
      return Promise.all(threads);
    },
    kill: () => killed.abort(),
  };
}
