import { expect, test } from 'vitest';
import { problem } from '../../../../src/base/model/problems.ts';
import { adminMethods } from '../../../../src/base/rpc/api/services.ts';
import { clientWorld } from '../../../support/client-world.ts';
import { hostOf } from '../../../support/server-cluster.ts';

const { getCapabilities, listBrokerProblems } = adminMethods;
const failed = problem('handshake-failed', { cause: 'c', nextStep: 'n', nodeIds: [2, 1] });

test.each([
  ['the fenced broker', true, {}, [failed]],
  ['a fenced broker that is not asked', false, {}, []],
  ['a node of another cluster at its address', true, { clusterId: 'other' }, []],
  ['another node at its address', true, { nodeId: 3 }, []],
])('failed handshakes of %s', async (_, withFenced, identity, expected) => {
  const { cluster, client, wire, pass, run } = await clientWorld({ nodes: 2 });
  cluster.servers.wires.cut(hostOf(1), hostOf(2));
  await pass(3_000);
  let asked = 0;
  wire.onCall = (_, nodeId) => {
    asked = nodeId;
  };
  wire.aroundCall = async (method, send) => {
    if (asked !== 2) return send();
    if (method === 'ListBrokerProblems')
      return listBrokerProblems.response.encode({ problems: [failed], waiting: [] });
    const found = getCapabilities.response.decode(await send());
    return getCapabilities.response.encode({ ...found, ...identity });
  };
  const { problems } = await run(client.admin().listBrokerProblems({ withFenced }));
  expect(problems.filter(({ kind }) => kind === failed.kind)).toEqual(expected);
});

/** The next step that health advises for a problem, once node 2 fails its handshakes. */
async function adviceFor(wanted, { cluster, client, wire, pass, run }) {
  cluster.servers.wires.cut(hostOf(1), hostOf(2));
  await pass(3_000);
  wire.aroundCall = async (method, send) =>
    method === 'ListBrokerProblems'
      ? listBrokerProblems.response.encode({ problems: [failed], waiting: [] })
      : send();
  const { problems } = await run(client.admin().checkHealth());
  return problems.find(({ kind }) => kind === wanted)?.nextStep;
}

test('health advises starting only the nodes that do not run', async () => {
  const world = await clientWorld({ nodes: 3 });
  await world.run(world.client.admin().createTopic({ name: 't', replicationFactor: 3 }));
  await world.cluster.killNode(3);
  expect(await adviceFor('below-minimum', world)).toBe(
    'mend the TLS handshakes of node 2; start node 3; stop no other node',
  );
});

test('health advises no loss of records while the replicas of a partition run', async () => {
  const world = await clientWorld({ nodes: 2 });
  await world.cluster.addTopic('t', 2);
  expect(await adviceFor('partition-offline', world)).toBe('mend the TLS handshakes of node 2');
});
