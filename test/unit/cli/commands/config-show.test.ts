import { expect, test } from 'vitest';
import { varveAtBroker } from '../at-broker.ts';

const { run } = await varveAtBroker();

test('what was changed is shown, and the rest on demand', async () => {
  const { code, stdout, stderr } = await run(['config', 'show']);
  expect(code).toBe(0);
  expect(stdout).toMatch(/^SETTING +VALUE +FROM\n/);
  expect(stdout).toMatch(/^grpc\.reflection\.enable +false +broker$/m);
  expect(stdout).not.toContain('log.segment.bytes');
  expect(stderr).toMatch(/^node 1; \d+ more have their defaults, --all shows them\n$/);
  const all = JSON.parse((await run(['config', 'show', '--all', '--json'])).stdout);
  expect(all.nodeId).toBe(1);
  expect(all.settings).toContainEqual({
    name: 'log.segment.bytes',
    value: '1073741824',
    source: 'default',
  });
});

test('settings are set and unset while the broker runs', async () => {
  const rate = 'leader.replication.throttled.rate';
  const shown = async () => (await run(['config', 'show'])).stdout;
  expect((await run(['config', 'set', 'log.retention.ms=3s', `${rate}=1`])).code).toBe(0);
  await run(['config', 'set', `${rate}=2`, '--node', '1']);
  expect(await shown()).toMatch(/rate +2 +node\n.*log\.retention\.ms +3000 +cluster\n/s);
  await run(['config', 'unset', rate, '--node', '1']);
  expect(await shown()).toMatch(/rate +1 +cluster\n/);
  expect((await run(['config', 'set', 'node.id=2'])).stderr).toContain('need a restart');
});
