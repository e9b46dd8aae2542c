import { expect, test } from 'vitest';
import { cgroupLimit, usableHeap } from '../../../src/server/process-memory.ts';

const MIB = 1024 ** 2;
const SOFT = { 'memory/memory.soft_limit_in_bytes': '200\n' };

test.for([
  ['0::/pod/node\n', { 'pod/node/memory.max': 'max\n', 'pod/memory.max': '500\n' }, 500],
  ['0::/\n', { 'memory.max': '900\n', 'memory.high': '700\n' }, 700],
  ['4:memory:/a/b\n0::/\n', { 'memory/a/memory.limit_in_bytes': '300\n' }, 300],
  ['4:memory:/task/c\n', { 'memory/memory.stat': 'rss 1\nhierarchical_memory_limit 400\n' }, 400],
  ['4:memory:/\n', { ...SOFT, 'memory/memory.limit_in_bytes': '800\n' }, 800, 200],
  ['4:memory:/\n', SOFT, Infinity, 200],
  ['4:memory:/\n', SOFT, 100, 100],
  ['', {}, Infinity],
])('the lowest limit above %j counts', async ([groups, files, limit, reported]) => {
  const read = async (path) =>
    path === '/proc/self/cgroup' ? groups : (files[path.replace('/sys/fs/cgroup/', '')] ?? '');
  expect(await cgroupLimit(read, reported)).toBe(limit);
});

test.for([
  [512, 4192, '', 256],
  [32_000, 4192, '', 4192],
  [32_000, 224, '--max-old-space-size=64 --max_old_space_size=128', 128],
  [2048, 4192, '--max-old-space-size=4096', 1536],
])('the heap with %i MiB, a limit of %i and flags %j', ([real, limit, flags, usable]) => {
  expect(usableHeap(real * MIB, limit * MIB, flags) / MIB).toBe(usable);
});
