import { expect, test } from 'vitest';
import { drawPlan } from './cluster-plan.ts';
import { ClusterWorld } from './cluster-world.ts';
import { HealthChecks } from './health-checks.ts';

test.for([
  ['freeze', 'partition-offline'],
  ['absence after an outage', 'partition-waiting'],
  ['full disk', 'disk-full'],
  ['bad sector', 'partition-stopped'],
  ['truncated segment', 'partition-stopped'],
])(
  'a lasting %s blocks a client, and health says %s until it has healed',
  async ([fault, kind]) => {
    const plan = drawPlan(1);
    const world = new ClusterWorld({ ...plan, shape: { ...plan.shape, nodes: 3 } }, null);
    world.isHealed = true;
    const health = new HealthChecks(world);
    await health.expectBlocksNamed(fault);
    expect([...health.violations, ...world.history.complaints]).toEqual([]);
    expect([...health.counts.keys()]).toContain(`health named ${kind}`);
  },
);
