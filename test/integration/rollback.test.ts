import { expect, test } from 'vitest';
import { type Admin, connect } from '../../src/client/main.ts';
import { BrokerProcess, TemporaryFolder } from '../support/processes.ts';
import { releasedClient, releasedProgram } from '../support/released-program.ts';

test('a node goes back to the last release until the upgrade, and its stores then take their snapshots along', async () => {
  using folder = new TemporaryFolder();
  const released = releasedProgram(folder.path, 'ef47f196');
  await using node = new BrokerProcess(`${folder.path}/data`);
  const session = async (
    program: string | undefined,
    open: typeof connect,
    use: (admin: Admin) => Promise<unknown>,
  ) => {
    node.program = program;
    await node.start();
    const client = await open({ brokers: [node.address] });
    await use(client.admin()).finally(() => client.close());
    await node.stop();
  };
  const older = releasedClient(folder.path).connect;
  await session(released, connect, (admin) => admin.createEventStore('s', { snapshots: true }));
  await session(undefined, connect, async (admin) => {
    expect((await admin.deleteTopics(['s']))[0]!.warning).toContain(
      'snapshots of s are not deleted',
    );
  });
  await session(released, older, (admin) => admin.undeleteTopic('s'));
  await session(undefined, older, async (admin) => {
    await admin.upgradeCluster();
    await admin.deleteTopic('s', { purge: true });
    expect(await admin.listTopics()).toEqual([]);
  });
  await session(undefined, older, (admin) => admin.deleteTopic('s.snapshots', { purge: true }));
  node.program = released;
  await expect(node.start()).rejects.toThrow('a newer version of varve');
});
