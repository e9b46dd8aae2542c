import { expect, test } from 'vitest';
import { startBroker } from '../../src/testing/main.ts';

test('a client that finds the connections of its address taken names that limit', async () => {
  await using broker = await startBroker({ settings: { 'max.connections.per.ip': 4 } });
  await using clients = new AsyncDisposableStack();
  const connectFive = async () => {
    for (let count = 0; count < 5; count++) clients.use(await broker.connect());
  };
  await expect(connectFive()).rejects.toThrow('max.connections.per.ip');
});
