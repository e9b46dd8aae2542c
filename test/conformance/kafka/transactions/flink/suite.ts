import { ok } from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Suite } from '../../../check.ts';
import { coordinatorOf } from '../../coordinators.ts';
import { mavenJars } from '../../maven-jars.ts';
import { CommittedReader, numbers, startJava, TransactionScene, withClasses } from '../scene.ts';

const here = import.meta.dirname;
const COUNT = 50_000;
const QUIET = '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn';

/**
 * The next job must commit what the checkpoint names, with an id and an epoch that it has only from
 * there.
 */
const copiesOnce = (naming: 'INCREMENTING' | 'POOLING') => async (scene: TransactionScene) => {
  const { cluster, servers } = scene;
  const classPath = withClasses(here, [await mavenJars('flink', here)]);
  const [from, to] = [`${naming}-in`, `${naming}-out`];
  await scene.createTopics(from, to);
  await scene.send(from, numbers(COUNT));
  const start = (run: string, ...checkpoint: string[]) => {
    const folder = join(cluster.folder.path, `${naming}-${run}`);
    mkdirSync(folder);
    const args = [servers, from, to, naming, folder, ...checkpoint];
    return startJava(classPath, `-Djava.io.tmpdir=${folder}`, QUIET, 'Copier', ...args);
  };
  await using reader = new CommittedReader(servers, to);
  await using first = start('first');
  await first.stop(9);
  const [, passed, checkpoint] = /dies after (\d+) records at (.*)/.exec(first.lines.join('\n'))!;
  ok(await scene.isOpenIn(to), 'the transaction of the checkpoint is open');
  ok(reader.values.length < Number(passed), 'the checkpoint has records that are not committed');
  const node = (await coordinatorOf(cluster.node(1).kafkaAddress, await scene.idOf(to), 1))!;
  await cluster.node(node).kill();
  await cluster.bringBack(node, scene.client);
  await using second = start('second', checkpoint!);
  await second.until('all copies', () => reader.values.length >= COUNT);
  await reader.hasReadOnce(numbers(COUNT));
};

export const flinkSuite = (ids: readonly number[]): Suite<TransactionScene> => ({
  name: `Flink at ${ids.length === 1 ? 'one broker' : 'a cluster'}`,
  prepare: () => TransactionScene.start(ids),
  checks: {
    'killed between checkpoint and commit, it copies each record once': copiesOnce('INCREMENTING'),
    'the same with a pool of transactional ids': copiesOnce('POOLING'),
  },
});
