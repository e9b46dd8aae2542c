import { expect, test } from 'vitest';
import { checkTogether, sharedSettings } from '../../../src/server/setting-rules.ts';
import { ServerCluster } from '../../support/server-cluster.ts';

const heartbeat = { text: '5s', origin: 'varve.yaml:2:3' };

test('heartbeats that come after the session has ended are refused in a cluster, with both settings', () => {
  const given = new Map([
    ['broker.heartbeat.interval.ms', heartbeat],
    ['broker.session.timeout.ms', { text: '1s', origin: '--set' }],
  ]);
  expect(() => checkTogether(given, true)).toThrow(
    'varve.yaml:2:3: broker.heartbeat.interval.ms: 5 s does not fit broker.session.timeout.ms, which is 1 s: the broker would be fenced',
  );
  expect(checkTogether(given, false)).toEqual([]);
  const fitting = new Map([['broker.heartbeat.interval.ms', { ...heartbeat, text: '200ms' }]]);
  expect(checkTogether(fitting, true)).toEqual([]);
});

test('a batch that is allowed and cannot arrive is told of', () => {
  expect(checkTogether(new Map(), true)).toEqual([]);
  const given = new Map([['message.max.bytes', '20MiB']]);
  expect(checkTogether(given, false)).toEqual([
    'message.max.bytes: 20 MiB does not fit grpc.message.max.bytes, which is 16 MiB: gRPC clients cannot send such a batch',
  ]);
});

test('what belongs to the cluster is shared, what belongs to a node is not', () => {
  const shared = sharedSettings(new Map([['log.retention.ms', '1d']]));
  expect(shared.get('log.retention.ms')).toBe('86400000');
  expect(shared.has('controller.quorum.election.timeout.ms')).toBe(true);
  expect(shared.has('grpc.listener')).toBe(false);
});

test('nodes with other settings than the others say so on both sides, once', async () => {
  const cluster = await ServerCluster.started(1);
  const warnings = (id: number) =>
    cluster.node(id).log.filter(({ message }) => message.includes('other settings'));
  for (const id of [1, 2, 3]) expect(warnings(id)).toEqual([]);
  const leader = await cluster.controller(1);
  const other = [1, 2, 3].find((id) => id !== leader)!;
  await cluster.stop(other);
  await cluster.run(cluster.start(other, { 'num.partitions': '6' }));
  await cluster.pass(5_000);
  expect(warnings(leader).map(({ fields }) => fields)).toEqual([
    { peer: other, reason: 'num.partitions is 1 here and 6 there' },
  ]);
  expect(
    warnings(other)
      .map(({ fields }) => fields)
      .toSorted((a, b) => a.peer - b.peer),
  ).toEqual(
    [1, 2, 3]
      .filter((id) => id !== other)
      .map((peer) => ({ peer, reason: 'num.partitions is 6 here and 1 there' })),
  );
});
