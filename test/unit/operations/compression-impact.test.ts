import { expect, test } from 'vitest';
import { compressionImpacts } from '../../../src/operations/assess-impact.ts';
import { impactsOfCompression } from '../../../src/operations/compression-impact.ts';

test.for(['gzip', 'lz4', 'zstd'])('a level of %s gets a warning', (codec) => {
  const key = `compression.${codec}.level`;
  expect(impactsOfCompression('logs', { [key]: '5', 'compression.type': 'gzip' })).toEqual([
    { text: expect.stringContaining(`${key} has no effect on logs`), deletes: false },
  ]);
});

test.each([
  [undefined, 'gzip', /set it again after "varve cluster upgrade"$/],
  [{ level: 6 }, 'lz4', /set it again after "varve cluster upgrade"$/],
  [{ level: 6 }, 'producer', /^$/],
  [{ level: 7 }, 'gzip', /^$/],
  [{ level: 7 }, 'lz4', /^every reader/],
])('the warning of a cluster at %j for %s', async (metadataVersions, codec, warning) => {
  const admin = { capabilities: async () => ({ metadataVersions }) };
  const impacts = await compressionImpacts({ admin }, 'logs', { 'compression.type': codec });
  expect(impacts.map(({ text }) => text).join()).toMatch(warning);
});
