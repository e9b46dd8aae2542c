import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { readApi, reportOf } from './api.ts';

const entries = ['client', 'testing', 'server'].map((module) => `src/${module}/main.ts`);
const api = readApi(entries, (path) => readFileSync(path, 'utf8'));
const exported = [...api.exported.values()].flat();

test('the API is that of the report; after a change that you mean, run `npm run api-report`', async () => {
  await expect(`${reportOf(api)}\n`).toMatchFileSnapshot('api-report.txt');
});

test('a program can import every type of a signature', () => {
  expect(api.hidden.filter(({ isConstant }) => !isConstant).map(({ name }) => name)).toEqual([]);
});

test('every export and each of its members has a comment', () => {
  expect(exported.flatMap(({ uncommented }) => uncommented)).toEqual([]);
});

test('a hidden type and a missing comment are found', () => {
  const files = {
    'main.ts': "export type { Shop } from './shop.ts';",
    'shop.ts': `interface Base {}
      type Order = string;
      /** Sells. */
      export interface Shop extends Base { buy(order: Order): void }`,
  };
  const found = readApi(['main.ts'], (path) => files[path]);
  expect(found.hidden.map(({ name }) => name)).toEqual(['Base', 'Order']);
  expect(found.exported.get('main.ts')).toMatchObject([{ uncommented: ['Shop.buy'] }]);
});
