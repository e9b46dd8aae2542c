import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { asciiName } from '../../../../src/base/codec/names.ts';

test('a name is decoded whatever was decoded before it', async () => {
  const names = fc.array(fc.string({ maxLength: 3 }), { minLength: 500 });
  await fc.assert(
    fc.property(names, (all) => {
      expect(all.map((name) => asciiName(Buffer.from(`<${name}>`), 1, name.length))).toEqual(all);
    }),
    { numRuns: 10, seed: 1 },
  );
});

test('a text that is long or not ASCII is left to a decoder', () => {
  for (const bytes of [Buffer.from('é'), Buffer.from('x'.repeat(65))])
    expect(asciiName(bytes, 0, bytes.length)).toBeUndefined();
});
