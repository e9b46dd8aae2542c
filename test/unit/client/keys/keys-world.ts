import { openClient } from '../../../../src/client/client.ts';
import { anotherClient, brokerWorld } from '../../../support/client-world.ts';
import { type LogLine, recordingLogger } from '../../../support/recording-logger.ts';
import { hostOf, ServerCluster } from '../../../support/server-cluster.ts';

/** One broker with the event store `e`, its snapshots and the table `t`. */
export async function keysWorld(partitionCount = 1) {
  const world = await brokerWorld();
  const lines: LogLine[] = [];
  const client = await anotherClient(world, { logger: recordingLogger(lines) });
  await world.run(client.admin().createEventStore('e', { partitionCount, snapshots: true }));
  await world.run(client.admin().createTable('t', { partitionCount }));
  return {
    ...world,
    client,
    store: client.eventStore('e', { value: 'json' }),
    warnings: () => lines.filter(({ level }) => level === 'warn').map(({ message }) => message),
    values: async (records: AsyncIterable<{ value: unknown }>) =>
      (await world.run(Array.fromAsync(records))).map(({ value }) => value),
  };
}

/**
 * Three nodes with the topic `k`. A new client knows only the node that led it first, which is not
 * the controller.
 */
export async function threeNodes(seed: number, kind: 'createEventStore' | 'createTable') {
  const cluster = await ServerCluster.started(seed);
  const ports = { env: cluster.clients.env, transport: cluster.transport };
  const clientOf = (id: number) =>
    cluster.run(openClient({ brokers: [`${hostOf(id)}:9095`] }, ports));
  const admin = (await clientOf(1)).admin();
  const controller = await cluster.controller(1);
  for (;;) {
    await cluster.run(admin[kind]('k', { replicationFactor: 3, force: true }));
    await cluster.pass(100);
    const leader = (await cluster.leaders(1, 'k'))[0]!;
    if (leader === controller) {
      await cluster.run(admin.deleteTopic('k'));
      continue;
    }
    const others = [1, 2, 3].filter((id) => id !== leader);
    const cutOff = (): void => {
      for (const id of others) cluster.wires.cut(hostOf(leader), hostOf(id));
    };
    const faults = {
      'is killed': () => cluster.crash(leader),
      'is cut off from the nodes': cutOff,
      'is cut off from all': () => {
        cutOff();
        cluster.wires.cut('clients', hostOf(leader));
      },
    };
    return {
      cluster,
      faults,
      run: <T>(promise: Promise<T>) => cluster.run(promise),
      client: await clientOf(leader),
      other: await clientOf(controller),
      newClient: () => clientOf(leader),
    };
  }
}
