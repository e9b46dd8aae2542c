import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { KeyOrder, KeyPlace } from '../../../../src/client/producer/key-order.ts';
import { firstSeed } from '../../../support/property-seed.ts';

const arrivals = fc.tuple(fc.constantFrom('a', 'b'), fc.constantFrom('plain', 'with id'));
const steps = fc.array(fc.oneof(arrivals, arrivals, fc.nat()), { maxLength: 40, size: 'max' });

test('a call is free exactly when no earlier call of its key is of the other kind', async () => {
  const property = fc.property(steps, (all) => {
    const [order, waiting] = [new KeyOrder(), []];
    for (const step of all) {
      if (Array.isArray(step)) waiting.push(order.add(new KeyPlace(...step)));
      else for (const place of waiting.splice(step % waiting.length, 1)) order.remove(place);
      const expected = waiting.map(({ keyName, kind }, at) =>
        waiting.slice(0, at).every((other) => other.keyName !== keyName || other.kind === kind),
      );
      expect(waiting.map(({ isFree }) => isFree)).toEqual(expected);
    }
  });
  await fc.assert(property, { seed: firstSeed });
});
