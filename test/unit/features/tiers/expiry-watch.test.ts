import { expect, test } from 'vitest';
import { PrometheusMetrics } from '../../../../src/base/telemetry/prometheus-metrics.ts';
import { tierWorld } from '../../../support/tier-world.ts';

const DAY_MS = 86_400_000;

/** A bucket whose lifecycle rule deletes the objects that `matches` in 90 days. */
async function expiring(configs = {}, options = {}) {
  const world = await tierWorld({ ...options, configs: { 'retention.ms': -1, ...configs } });
  const atMs = world.services().clock.wallMs() + 90 * DAY_MS;
  const rule = { matches: (_name: string) => true };
  world.bucket.expiryOf = (name) => (rule.matches(name) ? { atMs, rule: 'tidy' } : undefined);
  return {
    ...world,
    rule,
    atMs,
    date: new Date(atMs).toISOString().slice(0, 10),
    problems: async () => `${(await world.run(world.admin.describeTiers())).problems}`,
    localStart: (id = 1) => world.replica(id).log.localStartOffset,
  };
}

test('no replica evicts what would expire, until the rule is gone', async () => {
  const { fill, pass, rule, date, problems, localStart } = await expiring({}, { nodes: 3 });
  await fill(50);
  expect([1, 2, 3].map(localStart)).toEqual([0, 0, 0]);
  expect(await problems()).toMatch(new RegExp(`rule "tidy".*${date}`));
  rule.matches = () => false;
  await pass(8_000);
  expect([[1, 2, 3].map(localStart), await problems()]).toEqual([[45, 45, 45], '']);
});

test.for([
  ['89d', 45],
  ['91d', 0],
])('with retention.ms=%s, the disk begins at %i', async ([retention, start]) => {
  const { fill, localStart } = await expiring({ 'retention.ms': retention });
  await fill(50);
  expect(localStart()).toBe(start);
});

test.for(['.root', '.page', 'a middle chunk'])('a rule for only %s counts', async (kind) => {
  const world = await expiring({ 'local.retention.bytes': -1, 'local.retention.ms': '1h' });
  world.rule.matches = () => false;
  await world.fill(50, (n) => ({ key: `key-${n}-` }));
  world.rule.matches = (name) => name.endsWith(kind) || (kind[0] !== '.' && name === middle);
  const [middle] = world.objectsWith('key-20-');
  world.jumpWall(DAY_MS);
  await world.pass(8_000);
  expect([world.localStart(), await world.problems()]).toEqual([0, expect.stringMatching('tidy')]);
});

test('the rule is reported before an eviction is due', async () => {
  const { fill, problems, date } = await expiring({ 'local.retention.bytes': -1 });
  await fill(20);
  expect(await problems()).toContain(date);
});

test('a rule that is added after the last eviction is reported', async () => {
  const { fill, pass, rule, problems } = await expiring();
  rule.matches = () => false;
  await fill(50);
  rule.matches = () => true;
  await pass(32_000);
  expect(await problems()).toContain('before offset 45');
});

test('a short disk evicts only what it must, and the alert has the date', async () => {
  const metrics = new PrometheusMetrics({ processMetrics: false });
  const { fill, pass, services, localStart, problems, atMs } = await expiring({}, { metrics });
  await fill(50);
  services().logs.bytesToEvict = async () => (localStart() === 0 ? 100 : 0);
  await pass(2_000);
  expect(localStart()).toBe(15);
  expect(await problems()).toContain('before offset 15');
  expect(await metrics.expose()).toContain(`tier_expiry_timestamp_seconds ${atMs / 1000}`);
});

test('health says that the rules cannot be read, and eviction goes on', async () => {
  const world = await expiring();
  world.rule.matches = () => false;
  world.bucket.hidesRules = true;
  await world.servers.stop(1);
  await world.start(1);
  await world.fill(50);
  expect(world.localStart()).toBe(45);
  expect((await world.run(world.admin.checkHealth())).problems).toContainEqual(
    expect.objectContaining({ cause: expect.stringContaining('s3:GetLifecycleConfiguration') }),
  );
  world.bucket.hidesRules = false;
  await world.pass(8_000);
  expect(await world.problems()).toBe('');
});
