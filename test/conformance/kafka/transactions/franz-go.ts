import { doesNotMatch, match } from 'node:assert/strict';
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { installOnce, textOf } from '../../cache.ts';
import type { Suite } from '../../check.ts';
import { execute } from '../../command.ts';
import { TransactionScene } from './scene.ts';

const MODULE = join(import.meta.dirname, '../share/franz-go');
/** A tenth of its default. */
const RECORDS = 50_000;

/** The tests of the client, in the version that the share consumer uses. */
async function testProgram(): Promise<string> {
  const built = await installOnce('franz-go-tests', textOf(MODULE, '.mod'), async (cwd) => {
    for (const name of ['go.mod', 'go.sum']) copyFileSync(join(MODULE, name), join(cwd, name));
    const tests = ['-c', '-o', 'tests', 'github.com/twmb/franz-go/pkg/kgo'];
    await execute('go', ['test', '-mod=mod', ...tests], { cwd });
  });
  return join(built, 'tests');
}

export const franzGoSuite = (ids: readonly number[]): Suite<TransactionScene> => ({
  name: `franz-go at ${ids.length === 1 ? 'one broker' : 'a cluster'}`,
  prepare: () => TransactionScene.start(ids, '--set', 'group.consumer.heartbeat.interval.ms=500'),
  checks: {
    'its TestTxnEtl passes, in both protocols of groups': async ({ servers }) => {
      const env = {
        KGO_SEEDS: servers,
        KGO_TEST_RF: `${ids.length}`,
        KGO_TEST_RECORDS: `${RECORDS}`,
      };
      const told = await execute(await testProgram(), ['-test.v', '-test.run=^TestTxnEtl$'], {
        env,
      });
      match(told, /--- PASS: TestTxnEtl /);
      doesNotMatch(told, /--- SKIP/);
    },
  },
});
