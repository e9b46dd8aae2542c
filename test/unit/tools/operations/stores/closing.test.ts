import { expect, test } from 'vitest';
import { openClient } from '../../../../../src/client/client.ts';
import { closeStore } from '../../../../../src/tools/operations/stores/copy-store.ts';
import { openStore } from '../../../../../src/tools/operations/stores/store.ts';
import { OperatedCluster } from '../../../../support/client-world.ts';
import { hostOf } from '../../../../support/server-cluster.ts';

/** A store that node 2 leads, which is not the controller. */
async function storeOn(...replicaIds: number[]) {
  const settings = { 'broker.session.timeout.ms': '20000' };
  const cluster = await OperatedCluster.start({ nodes: 3, settings });
  const { servers } = cluster;
  const link = { env: servers.clients.env, transport: servers.transport };
  const client = await servers.run(openClient({ brokers: cluster.addresses }, link));
  await servers.run(client.admin().createEventStore('s', { replicationFactor: 1 }));
  await cluster.move('s', 0, 2);
  await cluster.move('s', 0, ...replicaIds);
  const deps = { client, signal: new AbortController().signal, warn() {} };
  const store = await servers.run(openStore(deps, 's'));
  const append = () => client.eventStore('s').append('k', [new Uint8Array(1)], { expected: 'any' });
  await servers.run(append());
  return { servers, store, append };
}

test('a store is closed only when a leader that lags has heard of it', async () => {
  const { servers, store, append } = await storeOn(2);
  servers.wires.cut(hostOf(1), hostOf(2));
  const closing = closeStore(store);
  await servers.pass(1_000);
  expect(await servers.run(append())).toMatchObject({ version: 1 });
  servers.wires.mend();
  expect(await servers.run(closing)).toEqual([2]);
  await expect(servers.run(append())).rejects.toThrow('closed');
});

test('the end of a closed store has the appends that still waited for a follower', async () => {
  const { servers, store, append } = await storeOn(2, 3);
  servers.wires.cut(hostOf(2), hostOf(3));
  const waiting = append();
  await servers.pass(100);
  const closing = closeStore(store);
  await servers.pass(1_000);
  servers.wires.mend();
  expect(await servers.run(Promise.all([waiting, closing]))).toMatchObject([{ version: 1 }, [2]]);
});
