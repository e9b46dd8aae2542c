import { expect, test } from 'vitest';
import { schemaEncoder } from '../../../src/client/json-encoders.ts';

/** Like `z.date()`, it cannot read a Date back. */
const validate = (value) =>
  typeof value === 'string' ? { issues: [{ message: 'no' }] } : { value };

function warmEncoder(store, isStrict: boolean) {
  const warnings: string[] = [];
  const warn = (text: string) => warnings.push(text);
  const encode = schemaEncoder({ validate }, store, 'value', { isStrict, warn });
  for (let count = 0; count < 1_000; count++) encode(count, 't');
  return { encode, warnings };
}

test('a producer validates every value, and reads back a sample', () => {
  const { encode, warnings } = warmEncoder(undefined, false);
  expect(() => encode('invalid', 't')).toThrow('the schema refuses');
  for (let count = 0; count < 610; count++) encode(new Date(0), 't');
  expect(warnings).toHaveLength(10);
});

test('a check that refuses values is never skipped', () => {
  for (const { encode } of [warmEncoder(undefined, true), warmEncoder('output', false)])
    expect(() => encode(new Date(0), 't')).toThrow('could not read the stored value back');
});
