import { setImmediate as turn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import type { LoadJob } from '../../../../bench/load/job.ts';
import { type Streams, writeStreams } from '../../../../bench/load/stream-writers.ts';

const job = {
  work: 'handle',
  clients: 4,
  recordBytes: 8,
  warmupSeconds: 0,
  seconds: 0.2,
} as LoadJob;

function memoryStreams({ checksVersions = true, loadsAtMost = 100 } = {}) {
  const all = new Map<string, Uint8Array[]>();
  const streams: Streams = {
    async append(stream, event, expected = 0) {
      await turn();
      const events = all.get(stream) ?? [];
      if (checksVersions && events.length !== expected) throw new Error('conflict');
      all.set(stream, events);
      return events.push(event);
    },
    async load(stream) {
      const events = all.get(stream) ?? [];
      return { events: events.slice(0, loadsAtMost), version: events.length || undefined };
    },
  };
  return { all, streams };
}

test.each(['append', 'handle'] as const)('%s counts no call that did not append', async (work) => {
  const { all, streams } = memoryStreams();
  const { records } = await writeStreams(streams, { ...job, work });
  const lengths = [...all.values()].map(({ length }) => length);
  expect(records).toBeGreaterThan(0);
  expect(records).toBeLessThan(lengths.reduce((sum, length) => sum + length));
  expect(Math.max(...lengths)).toBeLessThanOrEqual(21);
});

test('a store that ignores versions is not measured', async () => {
  const { streams } = memoryStreams({ checksVersions: false });
  await expect(writeStreams(streams, job)).rejects.toThrow('expected an outdated version');
});

test('a load that lacks events ends the run', async () => {
  const { streams } = memoryStreams({ loadsAtMost: 0 });
  await expect(writeStreams(streams, job)).rejects.toThrow('has 1 events, but a load gave 0');
});
