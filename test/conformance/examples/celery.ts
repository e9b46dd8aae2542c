import { deepStrictEqual } from 'node:assert/strict';
import { cpSync } from 'node:fs';
import { startCluster } from '../../../src/testing/main.ts';
import { example, root } from '../../support/examples.ts';
import type { Suite } from '../check.ts';
import { pythonEnvironment } from '../python-environment.ts';
import { pathWith, Terminal } from './terminal.ts';

export const celerySuite: Suite<{ folder: string; python: string } & AsyncDisposable> = {
  name: 'the recipe for Celery',
  async prepare(folder) {
    cpSync(`${root}src/manual/examples/celery`, folder, { recursive: true });
    const python = await pythonEnvironment('celery', `${folder}/requirements.txt`);
    return { folder, python, async [Symbol.asyncDispose]() {} };
  },
  checks: {
    'a worker runs a task from a replicated topic, and commits it': async ({ folder, python }) => {
      const settings = { 'broker.session.timeout.ms': '20000' };
      await using cluster = await startCluster({ settings });
      await using client = await cluster.connect();
      const env = {
        PATH: pathWith(python),
        PIP_REQUIRE_VIRTUALENV: '1',
        KAFKA_BROKER: cluster.kafkaAddresses[0]!,
      };
      await using worker = new Terminal(
        example('src/manual/examples/README.md', 'Celery'),
        folder,
        env,
      );
      await worker.shows(/tasks\.add.* succeeded in .*: 5/);
      await cluster.caughtUp('celery-consumer-group', { timeoutMs: 60_000 });
      const { partitions } = await client.admin().describeTopic('celery');
      deepStrictEqual(
        partitions.map(({ replicaIds }) => replicaIds.length),
        [3, 3, 3, 3],
      );
    },
  },
};
