import { expect, onTestFinished, test, vi } from 'vitest';
import { connect } from '../../../src/client/main.ts';
import { startServer } from '../../../src/server/main.ts';
import { fitMemory } from '../../../src/server/memory-limit.ts';
import { checkTogether } from '../../../src/server/setting-rules.ts';
import { TemporaryFolder } from '../../support/processes.ts';
import { recordingLogger } from '../../support/recording-logger.ts';

const MIB = 1024 ** 2;
const QUEUED = 'queued.max.request.bytes';

function within(limitMib, given = {}) {
  const log = [];
  const settings = fitMemory(new Map(Object.entries(given)), limitMib * MIB, recordingLogger(log));
  const warnings = log.filter(({ level }) => level === 'warn').map(({ fields }) => fields);
  return { settings, warnings, mibOf: (key) => settings.get(key).text / MIB };
}

test.for([0, 2048, 2 ** 44])('a limit of %i MiB leaves the defaults', (limit) => {
  const { settings, warnings } = within(limit);
  expect([settings.size, warnings]).toEqual([0, []]);
});

test('the defaults fit every limit from 384 MiB on, and take the largest request', () => {
  for (let limit = 384; limit < 2048; limit += 37) {
    const { settings, warnings, mibOf } = within(limit);
    expect([warnings, checkTogether(settings, true)]).toEqual([[], []]);
    expect(mibOf(QUEUED)).toBeGreaterThanOrEqual(32);
  }
  expect(within(512).mibOf('socket.request.max.bytes')).toBe(18);
  expect(within(512).settings.get('max.incremental.fetch.session.cache.partitions').text).toBe(
    '28571',
  );
  for (const key of ['grpc.message.max.bytes', 'socket.request.max.bytes'])
    expect(within(512, { [key]: '50MiB' }).mibOf(QUEUED)).toBe(100);
  expect(within(200).warnings).toMatchObject([{ explicit: [] }]);
});

test.for([512, 4096])('an explicit size stays, with a warning if it exceeds %i MiB', (limit) => {
  expect(within(limit, { [QUEUED]: '64MiB' }).warnings).toEqual([]);
  const { settings, warnings } = within(limit, { [QUEUED]: '4GiB' });
  expect(settings.get(QUEUED)).toBe('4GiB');
  expect(warnings).toMatchObject([{ limitBytes: limit * MIB, explicit: [QUEUED] }]);
});

test('a node takes the limit of its process', async () => {
  const limit = vi.spyOn(process, 'constrainedMemory').mockReturnValue(1152 * MIB);
  onTestFinished(() => limit.mockRestore());
  using folder = new TemporaryFolder();
  await using server = await startServer({
    dataDir: folder.path,
    settings: { 'grpc.listener': '127.0.0.1:0', 'http.listener': '', 'kafka.listeners': '' },
    logger: recordingLogger([]),
  });
  await using client = await connect({ brokers: [server.grpcAddress] });
  const { entries } = await client.admin().describeBrokerConfigs();
  expect(entries.find(({ name }) => name === QUEUED).value).toBe(`${128 * MIB}`);
  const state = entries.filter(({ name }) => name.startsWith('state.'));
  expect(state.map(({ value }) => value / MIB)).toEqual([375, 144, 345]);
});
