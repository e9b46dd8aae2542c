import { expect, test } from 'vitest';
import { ConnectionWorld } from '../../../api/kafka/connection-world.ts';
import { consoleWorld } from '../../../tools/console/console-world.ts';

test("a new user's name has no blanks at its ends, unless it comes by Kafka's protocol", async () => {
  const { cluster, context, env, pass } = await consoleWorld();
  const { admin } = context.session;
  const run = <T>(promise: Promise<T>) => cluster.run(promise);
  for (const name of ['bob ', ' bob', 'bob\u00a0'])
    await expect(run(admin.createUser(name, 'p'))).rejects.toMatchObject({
      code: 'UNACCEPTABLE_CREDENTIAL',
      message: expect.stringContaining('blank'),
    });
  await run(admin.createUser('bob smith', 'p'));
  const { broker } = cluster.node(1).server;
  const until = async (isDone: () => boolean) => {
    while (!isDone()) await pass(10);
  };
  const kafka = new ConnectionWorld({ broker, machine: { env }, settings: new Map(), pass, until });
  const secret = { salt: new Uint8Array(16), saltedPassword: new Uint8Array(32) };
  const upsertions = [{ name: 'bob ', mechanism: 1, iterations: 4096, ...secret }];
  await kafka.ask('AlterUserScramCredentials', 0, { deletions: [], upsertions });
  await run(admin.setPassword('bob ', 'q'));
  await run(admin.deleteUser('bob '));
  expect(await run(admin.listUsers())).toMatchObject([{ name: 'bob smith' }]);
});
