import { expect, test } from 'vitest';
import { servedApis } from '../../../../src/api/kafka/api-table.ts';
import { ConnectionWorld } from './connection-world.ts';

test('a client is told of each served API once, in the order of the keys', async () => {
  const world = await ConnectionWorld.open();
  const client = { clientSoftwareName: 'test', clientSoftwareVersion: '1' };
  const { apiKeys } = await world.ask('ApiVersions', 4, client);
  expect(apiKeys).toMatchObject(
    servedApis.map(({ key, advertised }) => ({
      apiKey: key,
      minVersion: advertised.first,
      maxVersion: advertised.last,
    })),
  );
  const keys = apiKeys.map(({ apiKey }) => apiKey);
  expect(keys).toEqual([...new Set(keys)].sort((a, b) => a - b));
});
