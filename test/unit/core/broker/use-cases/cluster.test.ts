import { expect, test, vi } from 'vitest';
import { LOWEST_LEVEL, NEWEST_LEVEL } from '../../../../../src/base/model/features.ts';
import { BrokerWorld } from '../broker-world.ts';

test('an upgrade fails if the controller takes its own lower level for the newest', async () => {
  const world = await BrokerWorld.open();
  const upgrade = () => world.run(world.useCases.upgradeCluster({ validateOnly: false }));
  expect(await upgrade()).toMatchObject({ metadataVersion: NEWEST_LEVEL });
  using _ = vi
    .spyOn(world.broker.services.controller, 'upgradeCluster')
    .mockResolvedValue({ previousVersion: LOWEST_LEVEL, metadataVersion: LOWEST_LEVEL });
  await expect(upgrade()).rejects.toThrow(`to ${NEWEST_LEVEL} is not finished`);
});
