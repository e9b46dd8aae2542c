import { expect, test } from 'vitest';
import { ClusterProcesses, until } from '../support/cluster-processes.ts';

test('what a cluster lacks without one of its brokers is told everywhere', async () => {
  await using cluster = await ClusterProcesses.started();
  await cluster.ask(1, 'topic', 'create', 'three', '--partitions', '1');
  const client = await cluster.connect(1, 2);
  const admin = client.admin();
  // One partition for each broker.
  await admin.createTopics([{ name: 'one', partitionCount: 3, replicationFactor: 1 }]);
  expect(await cluster.try(1, 'cluster', 'health')).toMatchObject({
    code: 0,
    stdout: '4 partitions in sync, with 1 warning\n',
    stderr: expect.stringMatching(/^warning: a single copy, .*: one-0, one-1, one-2;/),
  });

  await cluster.node(3).kill();
  await until('it is out of service', async () => {
    const { fencedBrokers } = await admin.describeCluster();
    return fencedBrokers.length === 1;
  });
  const { partitions } = await admin.describeTopic('three');
  expect(partitions[0].isrIds.toSorted()).toEqual([1, 2]);
  expect(partitions[0]).toMatchObject({ offlineIds: [3], minInSync: 2 });

  const text = await cluster.try(1, 'cluster', 'health');
  expect(text.code).toBe(1);
  expect(text.stdout).toMatch(/^three +0 +[12] .* 3 +under-replicated$/m);
  expect(text.stdout).toMatch(/^one +\d +none +3 .* 3 +offline,below-minimum,under-replicated$/m);
  expect(text.stderr.trimEnd().split('\n')).toEqual([
    expect.stringMatching(
      /^critical: no leader for one-(\d); start node 3; .*elect one \1 --unclean/,
    ),
    'error: not all replicas of three-0 are in sync; start node 3; stop no other node',
    expect.stringMatching(/^error: only 2 of 3 voters/),
    expect.stringMatching(/^warning: node 3 is out of service/),
    expect.stringMatching(/^warning: a single copy/),
    'varve: among 4 partitions: 1 offline, 1 below-minimum, 2 under-replicated',
  ]);
  const json = await cluster.try(1, 'cluster', 'health', '--json');
  expect(json.code).toBe(1);
  expect(JSON.parse(json.stdout)).toMatchObject({
    healthy: false,
    offlineCount: 1,
    belowMinimumCount: 1,
    underReplicatedCount: 2,
    partitions: [{ topic: 'one' }, { topic: 'three', problems: ['under-replicated'] }],
  });

  const { problems } = await admin.checkHealth();
  expect(JSON.parse(json.stdout).problems).toEqual(problems);

  const { httpAddress } = cluster.node((await admin.describeCluster()).controllerId);
  const scrape = async () => (await fetch(`http://${httpAddress}/metrics`)).text();
  await until('it has checked', async () => (await scrape()).includes('varve_cluster_problems{'));
  const metrics = await scrape();
  expect(metrics.match(/(?<=^varve_cluster_problems).* [^0]$/gm)).toEqual(
    problems.map(({ kind, severity }) => `{kind="${kind}",severity="${severity}"} 1`),
  );
  expect(metrics).toContain('varve_broker_ailing_partitions{problem="offline"} 1\n');
  expect(metrics).toContain('varve_broker_ailing_partitions{problem="below-minimum"} 1\n');
  expect(metrics).toContain('varve_broker_ailing_partitions{problem="under-replicated"} 2\n');
  await client.close();

  const events = await cluster.ask(1, 'cluster', 'events');
  expect(events).toMatch(
    /Z {2}broker 3 was fenced; reason: broker 3: (the process has ended|no heartbeat)/,
  );
  expect(events).toMatch(/1 partition lost the leader \(one-\d: 3 -> none\)/);

  // For a moment node 1 still takes itself or the dead node for the controller.
  await cluster.node(2).kill();
  const lost = await cluster.try(1, 'cluster', 'health', '--json');
  expect(lost.code).toBe(1);
  expect(JSON.parse(lost.stdout)).toMatchObject({
    healthy: false,
    stale: true,
    controllerId: -1,
    silentBrokers: [2],
    belowMinimumCount: 3,
    blockedCount: 3,
  });
  expect(lost.stderr).toContain('broker 2 does not answer, which counts as down here');
  const listed = await cluster.try(1, 'broker', 'list');
  expect(listed.stdout).toMatch(/1 +\S+ +answers .*\n +2 +\S+ +no answer .*\n +3 +\S+ +down /);
  expect(listed).toMatchObject({ code: 0, stderr: expect.stringContaining('the last known ones') });
});
