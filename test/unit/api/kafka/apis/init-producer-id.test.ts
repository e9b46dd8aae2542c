import { expect, test } from 'vitest';
import { ConnectionWorld } from '../connection-world.ts';

const request = {
  transactionalId: null,
  transactionTimeoutMs: 0,
  producerId: 5,
  producerEpoch: 7,
};

test('every version gives an id that nobody had before', async () => {
  const world = await ConnectionWorld.open();
  const ids = new Set<unknown>();
  for (let version = 0; version <= 5; version++) {
    const response = await world.ask('InitProducerId', version, request);
    expect(response).toMatchObject({ errorCode: 0, producerEpoch: 0 });
    ids.add(response['producerId']);
  }
  expect(ids.size).toBe(6);
});
