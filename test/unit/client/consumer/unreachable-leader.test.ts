import { expect, test } from 'vitest';
import { openClient } from '../../../../src/client/client.ts';
import { warningLogger } from '../../../../src/client/warnings.ts';
import { hostOf, ServerCluster } from '../../../support/server-cluster.ts';

test('a consumer warns once of a leader that stays out of reach, and not during a restart', async () => {
  const cluster = await ServerCluster.started(1, [1]);
  const warnings = [];
  const options = {
    brokers: [`${hostOf(1)}:9095`],
    logger: warningLogger((line) => warnings.push(line)),
  };
  const client = await cluster.run(
    openClient(options, { env: cluster.clients.env, transport: cluster.transport }),
  );
  await cluster.run(client.admin().createTopic({ name: 't' }));
  await cluster.run(client.producer({ value: 'string' }).send({ topic: 't', value: 'v' }));
  await cluster.run(
    client
      .consumer({ topics: ['t'], from: 'earliest' })
      [Symbol.asyncIterator]()
      .next(),
  );
  await cluster.stop(1);
  await cluster.pass(15_000);
  expect(warnings).toEqual([]);
  await cluster.pass(30_000);
  expect(warnings).toEqual([expect.stringContaining('cannot reach a partition leader')]);
});
