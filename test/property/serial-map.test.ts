import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { SerialMap } from '../../src/base/model/serial-map.ts';
import '../support/property-seed.ts';

const ids = fc.oneof(fc.nat(100), fc.integer({ min: 2 ** 40, max: 2 ** 40 + 100 }));

test('a `SerialMap` holds what a `Map` does', async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.boolean(), ids), { size: 'large' }), (steps) => {
      const [serial, plain] = [new SerialMap(), new Map()];
      for (const [at, [isSet, id]] of steps.entries()) {
        expect(serial.get(id)).toBe(plain.get(id));
        if (isSet) for (const map of [serial, plain]) map.set(id, at);
        else {
          expect(serial.remove(id)).toBe(plain.get(id));
          plain.delete(id);
        }
      }
      expect(serial.size).toBe(plain.size);
      expect(new Map(serial.entries())).toEqual(plain);
      expect(new Set(serial.values())).toEqual(new Set(plain.values()));
    }),
  );
});

test('ids that were set in order come in order, also while they are removed', () => {
  const serial = new SerialMap();
  const all = Array.from({ length: 100 }, (_, at) => at + 1);
  for (const id of all) serial.set(id, id);
  expect(Array.from(serial.entries(), ([id]) => serial.remove(id))).toEqual(all);
  expect(serial.size).toBe(0);
});
