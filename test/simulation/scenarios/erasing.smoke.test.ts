import { expect, test } from 'vitest';
import { filesWith } from '../../support/files-with.ts';
import { KeyCluster, NODES } from '../keys/key-cluster.ts';
import { EVENTS } from '../keys/key-topics.ts';

const DAY_MS = 86_400_000;

const hasSecret = async ({ cluster }: KeyCluster, id: number): Promise<boolean> =>
  (await cluster.run(filesWith(cluster.node(id).machine.env.files, 'SECRET'))).length > 0;

/** Lets the time pass that the manual states for erasing. */
async function passDeadline({ cluster }: KeyCluster, ids: readonly number[]): Promise<void> {
  for (const ms of [DAY_MS, 11 * 60_000]) {
    for (const id of ids) cluster.node(id).machine.clock.jumpWall(ms);
    await cluster.pass(3_000);
  }
}

async function withSecret(replicaIds = NODES) {
  const keys = await KeyCluster.open(EVENTS, replicaIds);
  await keys.append(1, ['a=SECRET', 'b=1']);
  await keys.flush(1);
  const store = keys.client.eventStore(EVENTS.name, { value: 'string' });
  return { keys, cluster: keys.cluster, erase: () => keys.cluster.run(store.erase('a')) };
}

test('a replica that was away during an erasure carries it out when it is back', async () => {
  const { keys, cluster, erase } = await withSecret();
  await cluster.stop(3);
  await erase();
  await passDeadline(keys, [1, 2]);
  expect([await hasSecret(keys, 1), await hasSecret(keys, 2)]).toEqual([false, false]);
  await keys.start(3);
  expect(await hasSecret(keys, 3)).toBe(true);
  await passDeadline(keys, [3]);
  expect(await hasSecret(keys, 3)).toBe(false);
  for (const id of NODES) {
    await keys.lead(id);
    expect([await keys.read(id, 'a'), await keys.read(id, 'b')]).toEqual(['@10', '1:1 @1']);
  }
});

test('a replica that is filled after an erasure has the other keys, and the version of the marker', async () => {
  const { keys, erase } = await withSecret([1, 2]);
  await erase();
  await passDeadline(keys, NODES);
  await keys.lead(3);
  expect(await hasSecret(keys, 3)).toBe(false);
  expect([await keys.read(3, 'a'), await keys.read(3, 'b')]).toEqual(['@10', '1:1 @1']);
  expect(await keys.append(3, ['a=again'], { a: 'none' })).toBe('VERSION_CONFLICT a@10');
});

test('a marker that was never committed erases nothing', async () => {
  const { keys, cluster } = await withSecret();
  const store = keys.client.eventStore(EVENTS.name);
  await cluster.run(store.append('c', [new Uint8Array(1)], { expected: 'none' }));
  keys.isolate(1);
  const stop = new AbortController();
  const erasing = store.erase('a', { signal: stop.signal }).catch(() => 'given up');
  await cluster.pass(50);
  stop.abort();
  expect(await cluster.run(erasing)).toBe('given up');
  await passDeadline(keys, NODES);
  cluster.wires.mend();
  await keys.lead(1);
  expect(await keys.read(1, 'a')).toBe('0:SECRET @0');
});
