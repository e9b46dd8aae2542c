import { expect, onTestFinished, test, vi } from 'vitest';
import { parseSettings } from '../../../src/base/config/parse-settings.ts';
import { connect } from '../../../src/client/main.ts';
import { startServer } from '../../../src/server/main.ts';
import {
  fitMemory,
  fitState,
  MEMORY_TABLE,
  OVERBOOKING,
} from '../../../src/server/memory-limit.ts';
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

test('the defaults fit every limit from 416 MiB on, and take the largest request', () => {
  for (let limit = 416; limit < 2048; limit += 37) {
    const { settings, warnings, mibOf } = within(limit);
    expect([warnings, checkTogether(settings, true)]).toEqual([[], []]);
    expect(mibOf(QUEUED)).toBeGreaterThanOrEqual(48);
  }
  expect(within(512).mibOf('socket.request.max.bytes')).toBe(18);
  expect(within(512).settings.get('max.incremental.fetch.session.cache.partitions').text).toBe(
    '28571',
  );
  for (const key of ['grpc.message.max.bytes', 'socket.request.max.bytes'])
    expect(within(512, { [key]: '50MiB' }).mibOf(QUEUED)).toBe(150);
  expect(within(200).warnings).toMatchObject([{ explicit: [] }]);
});

/** The default limits of a node with so much memory, in MiB. */
function limitsOf(mib) {
  const memory = { realBytes: mib * MIB, heapBytes: (mib / 2) * MIB };
  const settings = fitState(within(mib).settings, memory);
  const sum = (rows) =>
    rows.reduce((all, { setting }) => all + parseSettings({ setting }, settings).setting / MIB, 0);
  return { buffers: sum(MEMORY_TABLE.buffers), state: sum(MEMORY_TABLE.state) };
}

test('all limits add up to what the manual says', () => {
  expect(limitsOf(512)).toEqual({ buffers: 208, state: 368 });
  expect(limitsOf(2048)).toEqual({ buffers: 1488, state: 1558 });
});

test('the buffers fit beside the program, and only state is overbooked', () => {
  for (let mib = 416; mib < 65_536; mib = Math.ceil(1.03 * mib)) {
    const { buffers, state } = limitsOf(mib);
    expect(buffers + 256).toBeLessThanOrEqual(mib);
    expect(buffers + state).toBeLessThanOrEqual(OVERBOOKING * mib);
  }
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
  expect(entries.find(({ name }) => name === QUEUED).value).toBe(`${192 * MIB}`);
  const state = entries.filter(({ name }) => name.startsWith('state.'));
  expect(state.map(({ value }) => value / MIB)).toEqual([375, 144, 345]);
});
