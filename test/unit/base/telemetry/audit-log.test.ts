import { expect, test } from 'vitest';
import { AuditLog } from '../../../../src/base/telemetry/audit-log.ts';
import { noMetrics } from '../../../../src/base/telemetry/no-metrics.ts';
import { simulatedEnv } from '../../../simulation/env/simulated-env.ts';

function open() {
  const machine = simulatedEnv({ seed: 1 });
  const sink = { lines: [], hasCapacity: true };
  const audit = new AuditLog(
    ({ time: _, ...line }) => sink.hasCapacity && sink.lines.push(line) > 0,
    machine.env,
    noMetrics,
  );
  const minute = () => machine.scheduler.run(machine.scheduler.nowMs + 61_000);
  return { audit, sink, minute };
}

const denial = { event: 'denial', principal: 'User:ann', host: '::1', outcome: 'no' };

test('the first of equal denials is written at once, and the others are counted', async () => {
  const { audit, sink, minute } = open();
  for (let count = 0; count < 5; count++) audit.record(denial);
  expect(sink.lines).toEqual([denial]);
  await minute();
  audit.record(denial);
  await minute();
  expect(sink.lines).toEqual([denial, { ...denial, repeats: 4 }, denial]);
});

test('a flood of failed logins pushes out no denial and no change, and the log says what it has lost', async () => {
  const { audit, sink, minute } = open();
  for (let host = 0; host < 10_050; host++)
    audit.record({ event: 'login', host: `${host}`, outcome: 'no' });
  const change = { ...denial, event: 'change', outcome: 'ok' };
  for (const each of [denial, change, change]) audit.record(each);
  await minute();
  expect(sink.lines.slice(10_000)).toEqual([
    denial,
    change,
    change,
    { event: 'dropped', count: 50 },
  ]);
});

test('the denials of one caller hide none of another', () => {
  const { audit, sink } = open();
  for (let name = 0; name < 11_000; name++) audit.record({ ...denial, name });
  audit.record({ ...denial, principal: 'User:bob' });
  expect([sink.lines.length, sink.lines.at(-1).principal]).toEqual([501, 'User:bob']);
});

test('lines for which the sink has no room are told when it has', async () => {
  const { audit, sink, minute } = open();
  sink.hasCapacity = false;
  audit.record(denial);
  await minute();
  sink.hasCapacity = true;
  await minute();
  expect(sink.lines).toEqual([{ event: 'dropped', count: 1 }]);
});
