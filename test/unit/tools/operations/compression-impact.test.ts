import { expect, test } from 'vitest';
import { impactsOfCompression } from '../../../../src/tools/operations/compression-impact.ts';

test.for(['gzip', 'lz4', 'zstd'])('a level of %s gets a warning', (codec) => {
  const key = `compression.${codec}.level`;
  expect(impactsOfCompression('logs', { [key]: '5', 'compression.type': 'gzip' })).toEqual([
    { text: expect.stringContaining(`${key} has no effect on logs`), deletes: false },
  ]);
});

test.each([
  ['producer', /^$/],
  ['gzip', /^$/],
  ['lz4', /^every reader/],
])('the warning for %s', (codec, warning) => {
  const impacts = impactsOfCompression('logs', { 'compression.type': codec });
  expect(impacts.map(({ text }) => text).join()).toMatch(warning);
});
