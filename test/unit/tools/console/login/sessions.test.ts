import { expect, test } from 'vitest';
import { NO_LOGIN } from '../../../../../src/core/login/logins.ts';
import type { AccessView } from '../../../../../src/tools/console/login/gate.ts';
import { Sessions } from '../../../../../src/tools/console/login/sessions.ts';
import { Semaphore } from '../../../../../src/tools/console/semaphore.ts';
import { consoleWorld } from '../console-world.ts';

test('sessions are bounded in number, and end with their logins', async () => {
  const { context, cluster, pass } = await consoleWorld();
  const ends: (() => void)[] = [];
  const watch = (_: unknown, onEnd: () => void) => {
    ends.push(onEnd);
    return () => {};
  };
  const sessions = new Sessions(3, {
    ...context,
    connect: () => context.connect(1, false),
    access: () => ({ logins: { watch }, versionOfRights: () => '' }) as unknown as AccessView,
  });
  const open = (id: string, host = '::1') =>
    cluster.run(sessions.of({ id, host, login: { ...NO_LOGIN, principal: id } }));
  const [a, b] = [await open('a'), await open('b')];
  expect(await open('b', '::2')).not.toBe(b);
  await open('b', '::3');
  expect(() => b.client.admin()).toThrow('closed');
  expect(await open('a')).toBe(a);
  ends[0]!();
  await pass(1);
  expect(() => a.client.admin()).toThrow('closed');
});

test('one user cannot take all slots', () => {
  const slots = new Semaphore(3, 2);
  const [free] = [slots.take('a'), slots.take('a')];
  expect(() => slots.take('a')).toThrow('busy');
  slots.take('b');
  expect(() => slots.take('c')).toThrow('busy');
  free();
  slots.take('a');
});
