import { expect, test } from 'vitest';
import { violationsOf } from '../simulation/checkers/all.ts';
import { effort } from '../support/effort.ts';
import { firstSeed } from '../support/property-seed.ts';
import { runGroupCluster } from './group-cluster-run.ts';

const SEEDS = effort(5, 2);

test('members and coordinators come and go, and the group keeps its promises', async () => {
  let commits = 0;
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
    const history = await runGroupCluster(seed);
    expect(violationsOf(history), `seed ${seed}`).toEqual([]);
    commits += history.group.commits.length;
  }
  expect(commits).toBeGreaterThan(SEEDS * 4);
});
