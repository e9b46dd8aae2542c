import { expect, test } from 'vitest';
import { Errors } from '../../../../../src/base/model/errors.ts';
import { ConnectionWorld } from '../connection-world.ts';

test('a broker that is in service or not known is not forgotten', async () => {
  const world = await ConnectionWorld.open();
  const ask = async (brokerId) => (await world.ask('UnregisterBroker', 0, { brokerId })).errorCode;
  expect(await ask(1)).toBe(Errors.INVALID_REQUEST.code);
  expect(await ask(7)).toBe(Errors.BROKER_ID_NOT_REGISTERED.code);
  expect(await ask(-1)).toBe(Errors.BROKER_ID_NOT_REGISTERED.code);
});
