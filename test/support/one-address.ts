import { deepStrictEqual, strictEqual } from 'node:assert/strict';
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { parseAddress } from '../../src/base/rpc/address.ts';
import type { Client } from '../../src/client/main.ts';
import { type ClusterProcesses, until } from './cluster-processes.ts';
import { valuesOf } from './every-feature.ts';
import { freePort } from './ports.ts';

/** Gives each connection to the next node, be it dead or alive. */
export async function tcpBalancer(targets: () => readonly string[]) {
  const sockets = new Set<Socket>();
  let turn = 0;
  const pipe = (from: Socket, to: Socket): void => {
    sockets.add(from);
    from
      .on('error', () => {})
      .on('close', () => to.destroy())
      .pipe(to);
  };
  const server = createServer({ noDelay: true }, (client) => {
    const node = connect({ ...parseAddress(targets()[turn++ % targets().length]!), noDelay: true });
    pipe(client, node);
    pipe(node, client);
  });
  const port = await freePort();
  await once(server.listen(port, '127.0.0.1'), 'listening');
  return {
    address: `127.0.0.1:${port}`,
    [Symbol.dispose]() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

/** Runs all kinds of clients while each node is killed once, and checks their results. */
export async function workThroughKills(cluster: ClusterProcesses, client: Client): Promise<void> {
  const strings = { key: 'string', value: 'string' } as const;
  const admin = client.admin();
  await admin.createTopics(['in', 'out', 'later'].map((name) => ({ name, partitionCount: 3 })));
  await admin.createQueue('workers', { topics: ['in'] });
  await admin.createEventStore('events');
  const [read, worked] = [new Set(), new Set()];
  await using member = client.consumer({
    group: 'readers',
    topics: ['in'],
    from: 'earliest',
    ...strings,
  });
  await using queue = client.queue('workers', strings);
  await using pipeline = client.startPipeline(
    { group: 'copy', topics: ['in'], ...strings },
    ({ key, value }, out) => void out.send({ topic: 'out', key, value }),
  );
  const running = [
    member.run(({ value }) => void read.add(value)),
    queue.run(({ value }) => void worked.add(value)),
    pipeline.done,
  ];
  const producer = client.producer(strings);
  const store = client.eventStore('events', strings);
  const sent: string[] = [];
  let isKilling = true;
  const write = async (): Promise<void> => {
    while (isKilling) {
      const value = `${sent.length}`;
      await Promise.all([
        producer.send({ topic: 'in', key: value, value }),
        producer.schedule({ topic: 'later', id: value, value, delayMs: 1 }),
        store.append('one', [value], { expected: 'any', id: value }),
      ]);
      sent.push(value);
    }
  };
  const goesOn = (count = sent.length + 10) =>
    until('all go on', () => Math.min(read.size, worked.size) >= count);
  const kill = async (): Promise<void> => {
    for (const [id, node] of cluster.nodes) {
      await goesOn();
      await node.kill();
      await goesOn();
      await cluster.bringBack(id, client);
    }
    isKilling = false;
  };
  await Promise.race([Promise.all([write(), kill()]), ...running]);
  await goesOn(sent.length);
  for (const topic of ['in', 'out', 'later'])
    await until(
      `${topic} is whole`,
      async () => new Set(await valuesOf(client, topic)).size === sent.length,
    );
  for (const topic of ['in', 'out'])
    strictEqual((await valuesOf(client, topic)).length, sent.length);
  deepStrictEqual(await Array.fromAsync(store.read('one'), ({ value }) => value), sent);
}
