import { expect, test } from 'vitest';
import { StatePool } from '../../../../src/base/model/state-budget.ts';

function world() {
  const [due, asked] = [[], []];
  const pool = new StatePool(1000, (work) => due.push(work));
  const evictable = (name, bytes, { isCache = true, isSlow = false } = {}) => {
    const giveWay = () => {
      asked.push(name);
      if (!isSlow) pool.release(holder);
      return bytes;
    };
    const holder = { kind: 'pages', name, isCache, giveWay };
    pool.charge(holder, bytes);
  };
  return { pool, due, asked, evictable };
}

test('holders of one name count as one, and caches refuse nothing', () => {
  const { pool, evictable } = world();
  const [a0, a1, b] = ['a', 'a', 'b'].map((name) => ({ kind: 'jobs', name }));
  for (const holder of [a0, a1, b]) pool.charge(holder, 200);
  pool.charge(b, 300);
  evictable('c', 250);
  expect(pool.largest()).toEqual({ kind: 'jobs', name: 'a', bytes: 400 });
  expect(Object.fromEntries(pool.bytesByKind())).toEqual({ jobs: 700, pages: 250 });
  expect([pool.freeBytes, pool.admits(300), pool.admits(301)]).toEqual([50, true, false]);
  pool.release(a0);
  expect(pool.largest().name).toBe('b');
});

test.for([false, true])('the largest cache gives way, after the charge (slow: %s)', (isSlow) => {
  const { due, asked, evictable } = world();
  evictable('idle', 500, { isCache: false });
  for (const bytes of [200, 400, 100]) evictable(`${bytes}`, bytes, { isSlow });
  expect([asked, due.length]).toEqual([[], 1]);
  due.pop()();
  expect(asked).toEqual(['400']);
});

test('a refusal asks the other holders, and a full pool keeps a small cache', () => {
  const { pool, due, asked, evictable } = world();
  pool.charge({ kind: 'jobs', name: 'a' }, 960);
  evictable('idle', 20, { isCache: false });
  evictable('small', 20);
  expect(pool.admits(30)).toBe(false);
  due.pop()();
  expect([asked, pool.admits(30)]).toEqual([['idle'], true]);
});
